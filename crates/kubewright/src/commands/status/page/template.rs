//! Fills the template. The library escapes markup; what else could mislead a reader is made harmless here.

use jiff::Timestamp;
use kubeadm::secrets;
use minijinja::{Environment, Error, Value};
use serde_json::Value as Json;

use crate::render::{human_duration, size};

/// The extension turns escaping on.
const NAME: &str = "page.html";
const TEMPLATE: &str = concat!(
    "<!doctype html>\n<html lang=\"en\">\n<meta charset=\"utf-8\">\n<style>\n",
    include_str!("page.css"),
    "</style>\n",
    include_str!("page.html")
);
/// Longer texts are cut, in characters.
const LONGEST_TEXT: usize = 600;
/// A list of hosts names so many.
const NAMED_HOSTS: usize = 5;
/// The ticks of the time axis, in days. They are equally far apart, so that next week shows beside a CA's ten years.
const TICKS: [f64; 5] = [0.0, 7.0, 30.0, 365.0, 3650.0];

pub(super) fn render(variables: &Json, now: Timestamp) -> Result<String, Error> {
    let time = |value: &Value| value.as_str()?.parse::<Timestamp>().ok();
    let mut environment = Environment::new();
    environment.add_global("now", now.to_string());
    environment.add_global("program", env!("CARGO_PKG_VERSION"));
    environment.add_filter("minute", move |it: Value| {
        time(&it).map(|it| it.strftime("%Y-%m-%d %H:%M").to_string()).unwrap_or_default()
    });
    environment
        .add_filter("distance", move |it: Value| time(&it).map(|it| distance(it, now)).unwrap_or_default());
    environment.add_filter("axis", axis);
    environment.add_filter("size", |bytes: i64| size::text(bytes));
    environment.add_filter("few", few);
    environment.render_named_str(NAME, TEMPLATE, value(variables))
}

fn value(json: &Json) -> Value {
    match json {
        Json::Null => Value::from(()),
        Json::Bool(it) => Value::from(*it),
        Json::Number(it) => Value::from(it.as_i64()),
        Json::String(it) => Value::from(plain(it)),
        Json::Array(items) => items.iter().map(value).collect(),
        Json::Object(fields) => Value::from_pairs(fields.iter().map(|(name, it)| (name.as_str(), value(it)))),
    }
}

/// A text without secrets, of limited length, in which characters that are invisible or turn the direction are spelled out.
fn plain(text: &str) -> String {
    let text = secrets::value(text);
    let (mut characters, mut shown) = (text.trim_end().chars(), String::new());
    for it in characters.by_ref().take(LONGEST_TEXT) {
        let turns = matches!(it, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
        if turns || (it.is_control() && !it.is_ascii_whitespace()) {
            shown.extend(it.escape_unicode());
        } else {
            shown.push(it);
        }
    }
    match characters.count() {
        0 => shown,
        rest => format!("{shown}… ({rest} more characters)"),
    }
}

fn distance(time: Timestamp, now: Timestamp) -> String {
    let length = human_duration::short(time.duration_since(now).abs());
    if time > now { format!("in {length}") } else { format!("{length} ago") }
}

/// Where a time that is so many seconds away lies on the axis, in percent.
fn axis(seconds: i64) -> i64 {
    let days = seconds as f64 / 86_400.0;
    let passed: f64 =
        TICKS.iter().zip(&TICKS[1..]).map(|(from, to)| ((days - from) / (to - from)).clamp(0.0, 1.0)).sum();
    (100.0 * passed / (TICKS.len() - 1) as f64).ceil() as i64
}

fn few(names: Vec<String>) -> String {
    match names.split_at_checked(NAMED_HOSTS) {
        Some((named, rest)) if !rest.is_empty() => format!("{} and {} more", named.join(", "), rest.len()),
        _ => names.join(", "),
    }
}
