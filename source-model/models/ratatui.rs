// Library model of `ratatui` 0.30. It has only signatures.

#[signatures] impl ratatui::Block {
    fn bordered() -> Self {} fn borders() -> Self {} fn border_style() -> Self {} fn border_type() -> Self {} fn title() -> Self {}
    fn title_alignment() -> Self {} fn title_bottom() -> Self {} fn title_style() -> Self {} fn padding() -> Self {} fn style() -> Self {}
}
#[signatures] impl ratatui::Layout {
    fn vertical() -> Self {} fn horizontal() -> Self {} fn direction() -> Self {} fn constraints() -> Self {} fn margin() -> Self {}
    fn spacing() -> Self {} fn flex() -> Self {}
}
#[signatures] impl ratatui::Paragraph {
    fn style() -> Self {} fn block() -> Self {} fn alignment() -> Self {} fn wrap() -> Self {} fn scroll() -> Self {} fn centered() -> Self {}
}
#[signatures] impl ratatui::Style {
    fn fg() -> Self {} fn bg() -> Self {} fn add_modifier() -> Self {} fn remove_modifier() -> Self {} fn patch() -> Self {} fn bold() -> Self {}
}
#[signatures] impl ratatui::Table {
    fn header() -> Self {} fn block() -> Self {} fn style() -> Self {} fn widths() -> Self {} fn column_spacing() -> Self {}
    fn row_highlight_style() -> Self {} fn highlight_symbol() -> Self {}
}
#[signatures] impl ratatui::List { fn block() -> Self {} fn style() -> Self {} fn highlight_style() -> Self {} fn highlight_symbol() -> Self {} }
#[signatures] impl ratatui::Scrollbar {
    fn orientation() -> Self {} fn begin_symbol() -> Self {} fn end_symbol() -> Self {} fn track_symbol() -> Self {} fn thumb_symbol() -> Self {}
    fn style() -> Self {}
}
