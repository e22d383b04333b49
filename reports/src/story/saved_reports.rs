//! Tests the whole report of each story in `fixtures/stories/saved`. The scheduler's tests derive those stories from
//! saved traces, so no fixture is built.

use std::path::Path;

use interlock_model_runner::internal::story::Story;

use super::text::story_text;

#[test]
fn each_saved_story_has_the_report_beside_it() {
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("../fixtures/stories");
    let paths = fixture
        .join("saved")
        .read_dir()
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let files = Vec::from_iter(paths.filter(|path| path.extension() == Some("json".as_ref())));
    assert!(files.len() >= 30, "{files:?}");

    for file in files {
        let mut story: Story = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
        story
            .sites_mut()
            .for_each(|site| site.path = Some(fixture.join(&site.file)));
        for site in story.objects.iter_mut().flat_map(|object| &mut object.uses) {
            site.path = Some(fixture.join(&site.file));
        }
        story.read_source();

        let (report, expected) = (story_text(&story) + "\n", file.with_extension("stderr"));
        if std::env::var_os("INTERLOCK_BLESS").is_some() {
            std::fs::write(&expected, &report).unwrap();
        }
        let expected = std::fs::read_to_string(expected).unwrap();
        assert!(
            report == expected,
            "{} now gives:\n{report}",
            file.display()
        );
    }
}
