//! The output formats of `-o`.
//!
//! Corresponds to upstream's `cmd/kubeadm/app/util/output` and to the print flags of `cli-runtime`.

use host::diagnostic::ExitStatus;
use host::{Code, Explain};
use thiserror::Error;

use super::document::Document;
use super::go_template;
use super::jsonpath::{EvalError, MissingKeys, ParseError, Shape, Template};

/// How documents are printed.
#[derive(Clone, Debug, PartialEq)]
pub enum Format {
    /// Text for people, which each command formats itself.
    Text,
    /// Indented JSON.
    Json,
    /// YAML, with documents separated by `---`.
    Yaml,
    /// YAML with explicit brackets and quotes.
    Kyaml,
    /// The values that a JSONPath template selects.
    JsonPath {
        /// The source of the template, for error messages.
        text: String,
        template: Template,
        shape: Shape,
        missing: MissingKeys,
    },
    /// The output of a Go template.
    GoTemplate { text: String, missing: MissingKeys },
}

/// An error in the output format or its template.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum FormatError {
    /// There is no such format.
    #[error(
        "could not construct output printer: unable to match a printer suitable for the output format \"{format}\", \
         allowed formats are: go-template,go-template-file,json,jsonpath,jsonpath-as-json,jsonpath-file,kyaml,template,\
         templatefile,text,yaml"
    )]
    Unknown { format: String },
    /// The format needs a template.
    #[error("could not construct output printer: template format specified but no template given")]
    NoTemplate,
    /// The file of the template cannot be read.
    #[error("could not construct output printer: error reading --template {path}, {reason}")]
    File { path: String, reason: String },
    /// The JSONPath template has a syntax error.
    #[error("could not construct output printer: error parsing jsonpath {text}, {problem}")]
    Parse { text: String, problem: ParseError },
    /// The Go template has a syntax error.
    // DIFFERS: `problem` is worded differently from kubeadm's.
    #[error("could not construct output printer: error parsing template {text}, {problem}")]
    ParseGo { text: String, problem: go_template::Problem },
    /// The JSONPath template cannot be evaluated on the document.
    #[error("error executing jsonpath {text:?}: Error executing template: {problem}")]
    Eval { text: String, problem: EvalError },
    /// The Go template cannot be evaluated on the document.
    #[error("error executing template {text:?}: {problem}")]
    EvalGo { text: String, problem: go_template::Problem },
}

/// The formats that take no argument.
const NAMES: [&str; 4] = ["text", "json", "yaml", "kyaml"];
/// The formats whose argument is the path of a template file.
const FILES: [&str; 3] = ["jsonpath-file", "go-template-file", "templatefile"];

impl Explain for FormatError {
    fn code(&self) -> Code {
        Code(match self {
            Self::Unknown { .. } => "usage.output-format",
            Self::NoTemplate
            | Self::File { .. }
            | Self::Parse { .. }
            | Self::ParseGo { .. }
            | Self::Eval { .. }
            | Self::EvalGo { .. } => "usage.output-template",
        })
    }

    fn help(&self) -> Option<String> {
        Some(match self {
            Self::Unknown { format } if let Some(meant) = host::nearest(format, NAMES) => {
                format!("did you mean {meant}?")
            }
            Self::Unknown { .. } => {
                "choose one of: text, json, yaml, kyaml, jsonpath=TEMPLATE, go-template=TEMPLATE".into()
            }
            Self::NoTemplate => "add one: -o jsonpath='{.kind}'".into(),
            Self::File { .. } => return None,
            Self::Parse { .. } | Self::Eval { .. } | Self::ParseGo { .. } | Self::EvalGo { .. } => {
                "see the available fields: -o json".into()
            }
        })
    }

    fn exit_status(&self) -> ExitStatus {
        ExitStatus::Validation
    }
}

impl Format {
    /// Parses the value of `-o`. `read` reads a template file.
    pub fn parse(
        text: &str,
        missing: MissingKeys,
        read: impl FnOnce(&str) -> Result<String, String>,
    ) -> Result<Self, FormatError> {
        match text.to_lowercase().as_str() {
            "json" => return Ok(Self::Json),
            "yaml" => return Ok(Self::Yaml),
            "kyaml" => return Ok(Self::Kyaml),
            _ if text == "text" => return Ok(Self::Text),
            _ => {}
        }
        let (name, argument) = text.split_once('=').unwrap_or((text, ""));
        let shape = match name {
            "jsonpath-as-json" => Some(Shape::Json),
            "jsonpath" | "jsonpath-file" => Some(Shape::Text),
            "go-template" | "go-template-file" | "template" | "templatefile" => None,
            _ => return Err(FormatError::Unknown { format: text.to_owned() }),
        };
        let template = match argument {
            "" => return Err(FormatError::NoTemplate),
            path if FILES.contains(&name) => {
                read(path).map_err(|reason| FormatError::File { path: path.to_owned(), reason })?
            }
            _ => argument.to_owned(),
        };
        let Some(shape) = shape else {
            return match go_template::check(&template) {
                Ok(()) => Ok(Self::GoTemplate { text: template, missing }),
                Err(problem) => Err(FormatError::ParseGo { text: template, problem }),
            };
        };
        match Template::parse(&template) {
            Ok(parsed) => Ok(Self::JsonPath { text: template, template: parsed, shape, missing }),
            Err(problem) => Err(FormatError::Parse { text: template, problem }),
        }
    }

    /// Renders the documents in order. Returns `None` for the text format, which the command renders itself.
    pub fn render(&self, documents: &[Document]) -> Result<Option<String>, FormatError> {
        let rendered = |render: fn(&Document) -> String| documents.iter().map(render).collect::<Vec<_>>();
        Ok(Some(match self {
            Self::Text => return Ok(None),
            Self::Json => rendered(|document| document.to_json(4) + "\n").concat(),
            Self::Yaml => rendered(Document::to_yaml).join("---\n"),
            Self::Kyaml => rendered(Document::to_kyaml).concat(),
            Self::JsonPath { text, template, shape, missing } => documents
                .iter()
                .map(|document| template.render(document, *missing, *shape))
                .collect::<Result<String, _>>()
                .map_err(|problem| FormatError::Eval { text: text.clone(), problem })?,
            Self::GoTemplate { text, missing } => documents
                .iter()
                .map(|document| go_template::render(text, document, *missing))
                .collect::<Result<String, _>>()
                .map_err(|problem| FormatError::EvalGo { text: text.clone(), problem })?,
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<Format, FormatError> {
        Format::parse(text, MissingKeys::Allowed, |path| match path {
            "file" => Ok("{.kind}".into()),
            _ => Err("open nope: no such file or directory".into()),
        })
    }

    #[test]
    fn formats_are_read_as_the_reference_reads_them() {
        let check = |text: &str, expected: Format| assert_eq!(parse(text), Ok(expected), "{text}");
        check("text", Format::Text);
        check("JSON", Format::Json);
        check("Yaml", Format::Yaml);
        check("kyaml", Format::Kyaml);
        for text in ["jsonpath={.kind}", "jsonpath-file=file"] {
            let (shape, missing) = (Shape::Text, MissingKeys::Allowed);
            let template = Template::parse("{.kind}").unwrap();
            check(text, Format::JsonPath { text: "{.kind}".into(), template, shape, missing });
        }
    }

    #[test]
    fn what_is_no_format_is_said_as_the_reference_says_it() {
        #[track_caller]
        fn check(text: &str, expected: &str) {
            let error = parse(text).unwrap_err().to_string();
            assert_eq!(error, format!("could not construct output printer: {expected}"));
        }
        for text in ["", "wide", "Text", "json=x"] {
            assert_eq!(parse(text), Err(FormatError::Unknown { format: text.into() }));
        }
        let help = |text: &str| parse(text).unwrap_err().help().unwrap();
        assert_eq!(help("yml"), "did you mean yaml?");
        assert_eq!(
            help("wide"),
            "choose one of: text, json, yaml, kyaml, jsonpath=TEMPLATE, go-template=TEMPLATE"
        );
        check("jsonpath", "template format specified but no template given");
        check("jsonpath-file=", "template format specified but no template given");
        check("jsonpath={.a", "error parsing jsonpath {.a, unclosed action");
        check("jsonpath-file=nope", "error reading --template nope, open nope: no such file or directory");
    }

    #[test]
    fn a_template_of_go_can_be_in_a_file() {
        let check = |text: &str, expected: &str| {
            let expected = Format::GoTemplate { text: expected.into(), missing: MissingKeys::Allowed };
            assert_eq!(parse(text), Ok(expected), "{text}");
        };
        check("go-template={{.kind}}", "{{.kind}}");
        check("templatefile=file", "{.kind}");
        assert!(matches!(parse("template={{"), Err(FormatError::ParseGo { .. })));
        assert_eq!(parse("go-template"), Err(FormatError::NoTemplate));
    }

    #[test]
    fn documents_are_divided() {
        let documents = [Document::texts(["a"]), Document::texts(["b"])];
        let check = |text: &str, expected: Option<&str>| {
            assert_eq!(parse(text).unwrap().render(&documents).unwrap().as_deref(), expected, "{text}");
        };
        check("text", None);
        check("yaml", Some("- a\n---\n- b\n"));
        check("json", Some("[\n    \"a\"\n]\n[\n    \"b\"\n]\n"));
        check("jsonpath={[0]}", Some("ab"));
        assert_eq!(Format::Kyaml.render(&[]).unwrap().as_deref(), Some(""));
    }
}
