//! Composes a program from a seed, by the grammar in `templates.txt`.

use std::collections::BTreeSet;
use std::sync::LazyLock;

pub(crate) static TEMPLATES: LazyLock<Vec<Template>> = LazyLock::new(parse_templates);

#[derive(Clone, Copy)]
pub(crate) struct Template {
    pub(crate) role: &'static str,
    pub(crate) from: &'static str,
    to: &'static str,
    pub(crate) text: &'static str,
}

/// A function that locks `$m`, and has one probe that locks it again.
pub(crate) struct Program {
    pub(crate) seed: u64,
    pub(crate) edition: u32,
    pub(crate) body: String,
    /// `true` if the guard may be in a closure, future or function that is never run.
    pub(crate) may_lie_dormant: bool,
    pub(crate) templates: BTreeSet<&'static str>,
}

#[derive(Clone)]
struct Value {
    text: String,
    ty: String,
    /// The placeholder that accepts this value besides `$x`.
    hole: &'static str,
}

struct Generator {
    state: u64,
    edition: u32,
    n_names: usize,
    used: Vec<&'static str>,
}

impl Program {
    pub(crate) fn generate(seed: u64) -> Program {
        let edition = if seed.is_multiple_of(2) { 2024 } else { 2021 };
        let mut generator = Generator {
            state: seed,
            edition,
            n_names: 0,
            used: Vec::new(),
        };
        let start = generator.pick(&["start", "start", "start", "start", "rare"]);
        let guard = generator.leaf(start);
        let depth = generator.below(4);
        let body = generator.statements(guard, depth);
        let may_lie_dormant = ["move || {", "async move {", "fn "]
            .iter()
            .any(|it| body.contains(it));
        let body = generator.place_probe(&body);
        let templates = generator.used.into_iter().collect();
        Program {
            seed,
            edition,
            body,
            may_lie_dormant,
            templates,
        }
    }

    pub(crate) fn n_inputs(&self) -> usize {
        self.body.matches("$c").count()
    }

    pub(crate) fn is_async(&self) -> bool {
        self.body.contains(".await")
    }

    /// Returns the function on one line, with a parameter for each input.
    pub(crate) fn function(&self) -> String {
        let inputs: Vec<_> = (0..self.n_inputs()).map(|idx| format!("c{idx}")).collect();
        let params: Vec<_> = inputs.iter().map(|name| format!("{name}: bool")).collect();
        let keyword = if self.is_async() { "async fn" } else { "fn" };
        let mut text = format!(
            "pub {keyword} run{}($PARAMS) {{ {} }}",
            self.seed, self.body
        );
        for input in &inputs {
            text = text.replacen("$c", input, 1);
        }
        text.replace("$PARAMS", &params.join(", "))
            .replace("$ARGS", &inputs.join(", "))
    }

    /// Returns the file to analyse. It shares no item with other programs.
    pub(crate) fn source(&self) -> String {
        let (function, mut items) = (self.function(), String::new());
        for item in TEMPLATES.iter().filter(|it| it.role == "item") {
            let is_named = |text: &str| {
                let mut words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
                text.contains(item.from) && words.any(|word| word == item.from)
            };
            if is_named(&function) || is_named(&items) {
                items += &format!("{}\n", item.text);
            }
        }
        let mutex = "pub static $m: Mutex<Option<u32>> = Mutex::new(None);";
        format!("use std::sync::{{Mutex, MutexGuard}}; {mutex}\n{items}{function}\n")
            .replace("$AGAIN", "$m.lock()")
            .replace("$m", &format!("M{}", self.seed))
    }
}

impl Value {
    fn new(text: &str, ty: &str, hole: &'static str) -> Value {
        let (text, ty) = (text.to_owned(), ty.to_owned());
        Value { text, ty, hole }
    }
}

impl Template {
    /// Returns the type of the result, if the template accepts the value.
    fn result(&self, value: &Value) -> Option<String> {
        let argument = self.from.split('|').find_map(|from| {
            // The variable is the innermost type, so only brackets follow it.
            let Some(prefix) = from.trim_end_matches('>').strip_suffix('T') else {
                return (from == value.ty).then_some("");
            };
            let inner = value.ty.strip_prefix(prefix)?;
            inner
                .strip_suffix(&from[prefix.len() + 1..])
                .filter(|ty| is_owner(ty))
        })?;
        let accepts = |hole| (hole == "$x" || hole == value.hole) && self.fits(hole, &value.text);
        let mut holes = ["$x", "$p", "$n"]
            .into_iter()
            .filter(|hole| self.text.contains(hole));
        holes.all(accepts).then(|| match self.to {
            "T" => argument.to_owned(),
            to => to.replace("<T>", &format!("<{argument}>")),
        })
    }

    /// Returns `false` if the code awaits or returns, and the hole may be in another body.
    fn fits(&self, hole: &str, code: &str) -> bool {
        let before = self.text.split_once(hole).map_or("", |(before, _)| before);
        let is_nested = ["|", "async", "fn "].iter().any(|it| before.contains(it));
        !is_nested || !(code.contains(".await") || code.contains("return"))
    }
}

impl Generator {
    fn below(&mut self, bound: usize) -> usize {
        self.state = self.state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mix = |n: u64| (n ^ (n >> 31)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        (mix(mix(self.state)) >> 32) as usize % bound
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }

    /// Applies a random template. Returns it, its text, and the variable that it leaves.
    fn apply(
        &mut self,
        value: &Value,
        is_wanted: impl Fn(&Template) -> bool,
    ) -> Option<(Template, String, Value)> {
        let mut choices: Vec<_> = (TEMPLATES.iter())
            .filter(|it| is_wanted(it) && (it.role != "stmt2024" || self.edition == 2024))
            .filter_map(|it| Some((*it, it.result(value)?)))
            .collect();
        choices.first()?;
        // The many templates for any type would crowd out those for this one.
        if self.below(2) == 0 && choices.iter().any(|(it, _)| it.from != "T") {
            choices.retain(|(it, _)| it.from != "T");
        }
        let (template, ty) = self.pick(&choices);
        self.used.push(template.text);

        self.n_names += 1;
        let [v, w] = ["v", "w"].map(|name| format!("{name}{}", self.n_names));
        let mut text = template.text.replace("$v", &v).replace("$w", &w);
        for (hole, ty) in [("$ON", "on"), ("$OFF", "off")] {
            if text.contains(hole) {
                text = text.replace(hole, &self.leaf(ty).text);
            }
        }
        let text = fill(&text.replace(value.hole, "$x"), value);
        let name = if template.text.contains("$v") {
            &v
        } else {
            &value.text
        };
        Some((template, text, Value::new(name, &ty, "$p")))
    }

    /// Nests the value in one expression, if a template has a wanted type.
    fn wrap(&mut self, value: Value, is_wanted: fn(&str) -> bool) -> Value {
        let hole = if value.hole == "$n" { "$n" } else { "$x" };
        self.apply(&value, |it| it.role == "expr" && is_wanted(it.to))
            .map_or(value, |(_, text, next)| Value::new(&text, &next.ty, hole))
    }

    fn leaf(&mut self, ty: &str) -> Value {
        self.wrap(Value::new("", ty, "$n"), |_| true)
    }

    fn expression(&mut self, mut value: Value, is_wanted: fn(&str) -> bool) -> Value {
        for _ in 0..self.pick(&[0, 0, 1, 1, 2, 3]) {
            value = match self.below(10) {
                0 => self.block(value),
                _ => self.wrap(value, is_wanted),
            };
        }
        value
    }

    /// Binds the value in a block, whose tail expression uses the variable.
    fn block(&mut self, value: Value) -> Value {
        let binds =
            |it: &Template| it.role == "stmt" && it.to != "end" && !it.text.contains("$REST");
        let Some((_, text, variable)) = self.apply(&value, binds) else {
            return value;
        };
        let tail = self.expression(variable, is_owner);
        let hole = if value.hole == "$n" { "$n" } else { "$x" };
        Value::new(&format!("{{ {text} $s {} }}", tail.text), &tail.ty, hole)
    }

    /// Passes the value through `depth` statements, and ends its use in one more.
    fn statements(&mut self, value: Value, depth: usize) -> String {
        let n_used = self.used.len();
        let mut operand = self.expression(value.clone(), is_owner);
        if depth == 0 && self.below(3) < if value.hole == "$n" { 2 } else { 1 } {
            operand = self.wrap(operand, |ty| !is_owner(ty));
            operand = self.expression(operand, |_| true);
        }
        let is_wanted =
            |it: &Template| it.role.starts_with("stmt") && (it.to == "end") == (depth == 0);
        let (template, text, variable) = self
            .apply(&operand, is_wanted)
            .expect("each type has statements");

        let rest = match depth {
            0 => "$s".to_owned(),
            _ => format!("$s {}", self.statements(variable, depth - 1)),
        };
        if !template.fits("$REST", &rest) {
            self.used.truncate(n_used);
            return self.statements(value, depth);
        }
        self.scope(match text.split_once("$REST") {
            Some((before, after)) => format!("{before}{rest}{after} $s"),
            None => format!("{text} {rest}"),
        })
    }

    /// Sometimes puts the statements into a branch, closure or other scope.
    fn scope(&mut self, code: String) -> String {
        match self.below(6) {
            0 => self.wrap(Value::new(&code, "code", "$x"), |_| true).text + " $s",
            _ => code,
        }
    }

    /// Puts the probe into one of its places, and makes the others neutral.
    fn place_probe(&mut self, body: &str) -> String {
        let places: Vec<_> = ["$s", "$b", "$a"]
            .iter()
            .flat_map(|it| body.match_indices(it))
            .collect();
        // A place before the first lock is seldom of interest, so the later of two is taken.
        let (offset, place) = match self.pick(&places) {
            early if body.find("$m").is_some_and(|lock| early.0 < lock) => {
                early.max(self.pick(&places))
            }
            other => other,
        };
        let (before, after) = (&body[..offset], &body[offset + 2..]);
        let contains = |words: &[&str]| words.iter().any(|word| before.contains(word));
        let n_used = self.used.len();
        let ty = match (place, self.below(10)) {
            ("$s", 0) => "indirect",
            ("$s", 1) if !contains(&["fn ", "for ", "while ", "|"]) => "deferred",
            _ => place,
        };
        let probe = self.leaf(ty).text;
        let (setup, probe) = probe.split_once("$REST").unwrap_or(("", &probe));
        let probe = match place {
            "$s" => self.scope(probe.to_owned()),
            _ => probe.to_owned(),
        };
        if probe.contains(".await") && contains(&["|", "fn "]) {
            self.used.truncate(n_used);
            return self.place_probe(body);
        }
        let body = format!("{setup}{before}{probe}{after}");
        body.replace(" $s", "")
            .replace("$b", "$c")
            .replace("$a", "0")
    }
}

fn is_owner(ty: &str) -> bool {
    ty.starts_with(char::is_uppercase)
}

/// Replaces `$x`, with parentheses only where the syntax may need them.
fn fill(template: &str, value: &Value) -> String {
    let (before, after) = template.split_once("$x").unwrap_or_default();
    let is_delimited = after.trim_start().starts_with([';', ',', ')', ']', '}'])
        && !before.trim_end_matches("mut ").ends_with(['&', '*', '.'])
        && !before.contains("#[")
        && !value.text.starts_with('\'');
    let mut depth = 0;
    let is_operand = value.text.chars().all(|c| {
        depth += i32::from("([".contains(c)) - i32::from(")]".contains(c));
        depth > 0 || !" &*".contains(c)
    });
    if value.ty == "code" || is_delimited || (is_operand && !value.text.starts_with('!')) {
        template.replace("$x", &value.text)
    } else {
        template.replace("$x", &format!("({})", value.text))
    }
}

fn parse_templates() -> Vec<Template> {
    let (mut templates, mut head) = (Vec::new(), "");
    let lines = include_str!("templates.txt").lines();
    for mut line in lines.filter(|line| !line.is_empty() && !line.starts_with("//")) {
        if !line.starts_with(' ') {
            (head, line) = line.split_once(" : ").expect("a row has a head");
        }
        let [role, from, "->", to] = head.split(' ').collect::<Vec<_>>()[..] else {
            panic!("`{head}` is not `ROLE FROM -> TO`");
        };
        for text in line.split('¦').map(str::trim) {
            templates.push(Template {
                role,
                from,
                to,
                text,
            });
        }
    }
    templates
}
