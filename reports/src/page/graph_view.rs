//! The page's section for the lock graph: the picture, its controls, and the data behind it.

use super::code::{Excerpts, prose};
use super::findings::Entry;
use super::graph_data;
use crate::graph::drawing::diagram::Diagram;
use crate::graph::drawing::svg::{Picture, picture};

/// Returns the section's content. `findings` is `None` if no lint ran.
pub(super) fn markup(
    diagram: &Diagram<'_>,
    findings: Option<&[Entry<'_>]>,
    excerpts: &Excerpts<'_>,
) -> String {
    let omissions = prose(&diagram.omissions.join(" "));
    if diagram.arrows.is_empty() {
        return format!(
            "<p class=\"empty\">There are no edges to draw. An edge would show that one lock is \
             acquired while another is held. {omissions}</p>\n"
        );
    }

    let Picture {
        elements,
        width,
        height,
    } = picture(diagram, |_| true);
    let implied = match diagram.n_implied() {
        0 => String::new(),
        n_implied => format!(
            " Arrows that a longer path implies ({n_implied}) appear when their lock is selected."
        ),
    };
    format!(
        "{}<div class=\"explorer\">\n\
         <div id=\"canvas\" tabindex=\"0\" role=\"application\" \
         aria-label=\"Lock graph. The arrow keys pan, plus and minus zoom, 0 fits.\">\n\
         <svg width=\"{width}\" height=\"{height}\"><g id=\"scene\"><g id=\"whole\">\n{elements}</g>\
         <g id=\"close-up\"></g></g></svg>\n</div>\n\
         <aside id=\"panel\" class=\"scripted\" tabindex=\"-1\" aria-label=\"Details\"></aside>\n</div>\n\
         <p class=\"remark legend\">{}. A → B: B is acquired while A is held. \
         <span class=\"deny\">Red</span>: the shortest cycle through an arrow. \
         Dashed: held on some paths only, or assumed.\
         {implied} {omissions}</p>\n{}",
        include_str!("graph_tools.html"),
        diagram.size(),
        graph_data::markup(diagram, findings, excerpts)
    )
}
