//! The test that repeats one scenario: a copy of the user's own. It keeps every operation, since any may
//! decide a type. The copy goes by lines and their indentation, and gives up on any other layout.

use crate::random::mix;

/// Returns the new test. `test` is the path of the user's, and `lines` are the arguments of `run_only`.
pub(crate) fn pasted_test(
    source: &str,
    test: &str,
    run_line: u32,
    lines: &[String],
) -> Option<String> {
    let source = Vec::from_iter(source.lines());
    let run = (run_line as usize).checked_sub(1)?;
    let (before, after) = source.get(run)?.rsplit_once(".run()")?;
    let heading = format!("fn {}(", test.rsplit("::").next()?);
    let function = source[..run]
        .iter()
        .rposition(|line| line.contains(&heading))?;
    let n_attributes = source[..function]
        .iter()
        .rev()
        .take_while(|line| line.trim().starts_with("#["))
        .count();
    let margin = indentation(source[function]);
    let end = (function..source.len())
        .find(|at| source[*at].trim_end().strip_prefix(margin) == Some("}"))?;
    if end < run || n_attributes == 0 {
        return None;
    }

    let mut copy = Vec::from_iter(source.iter().map(|line| (*line).to_owned()));
    // Several such tests can stand side by side.
    let hash = lines
        .concat()
        .bytes()
        .fold(0, |hash, byte| mix(hash, byte.into())) as u16;
    copy[function] =
        source[function].replace(&heading, &heading.replace('(', &format!("_{hash:04x}(")));
    let indent = indentation(source[run]);
    let arguments = String::from_iter(lines.iter().map(|line| format!("{indent}    {line:?},\n")));
    copy[run] = format!("{before}.run_only(&[\n{arguments}{indent}]){after}");

    let copy = copy[function - n_attributes..=end]
        .iter()
        .flat_map(|text| text.split('\n'));
    Some(Vec::from_iter(copy.map(|line| line.strip_prefix(margin).unwrap_or(line))).join("\n"))
}

fn indentation(line: &str) -> &str {
    &line[..line.len() - line.trim_start().len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_copy_has_the_attributes_and_no_margin() {
        let source =
            "mod tests {\r\n #[cfg(unix)]\r\n #[test]\r\n fn it() {\r\n  list().run();\r\n }\r\n}";
        let copy = pasted_test(source, "tests::it", 5, &["A: a".to_owned()]).unwrap_or_default();
        assert!(copy.starts_with("#[cfg(unix)]\n#[test]\nfn it_"), "{copy}");
        assert!(
            copy.ends_with("() {\n list().run_only(&[\n     \"A: a\",\n ]);\n}"),
            "{copy}"
        );
    }

    #[test]
    fn a_list_that_runs_in_a_helper_gets_no_copy() {
        let source = "#[test]\nfn it() {\n  go();\n}\nfn go() {\n  list().run();\n}";
        assert_eq!(pasted_test(source, "it", 6, &[]), None);
    }
}
