//! Tests what only the name `kubewright` offers and prints, and the invariants that hold under both names.

use crate::cli::names::{self, Name};
use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt;

use host::diagnostic::{Diagnostic, Explain};

use super::{CalledAs, Parsed, all_places, parse_as, place_of};
use crate::cli::flag::{Flag, Kind};
use crate::cli::parse::Arguments;
use crate::cli::place::Place;
use crate::cli::{Edition, Flags, Invocation, UsageError, help, parse};

fn run(called_as: CalledAs, arguments: &[&str]) -> Invocation {
    match parse_as(called_as, arguments) {
        Parsed::Run(invocation) => invocation,
        other => panic!("{arguments:?}: {other:?}"),
    }
}

fn refuse(called_as: CalledAs, arguments: &[&str]) -> UsageError {
    match parse_as(called_as, arguments) {
        Parsed::Failed(error) => error,
        other => panic!("{arguments:?}: {other:?}"),
    }
}

fn print(called_as: CalledAs, arguments: &[&str]) -> String {
    match parse_as(called_as, arguments) {
        Parsed::Print(printout) => printout.stdout,
        other => panic!("{arguments:?}: {other:?}"),
    }
}

#[test]
fn what_usually_follows_names_commands_that_exist() {
    let text = print(CalledAs::Kubewright, &["help", "next"]);
    let commands: Vec<_> =
        text.split("kubewright ").skip(1).map(|rest| rest.split([' ', '\n']).take(2)).collect();
    assert!(commands.len() >= 9, "{text}");
    for words in commands {
        place_of(CalledAs::Kubewright, &format!("kubewright {}", words.collect::<Vec<_>>().join(" ")));
    }
}

#[test]
fn a_former_name_sets_the_present_flag() {
    let check = |words: &[&str], name: Name<bool>| {
        let flags = run(CalledAs::Kubewright, words).flags;
        assert!(flags.bool(name) && !flags.changed(names::FORCE), "{words:?}");
    };
    for command in
        [&["reset"][..], &["undo"], &["reset", "phase", "preflight"], &["alpha", "selfhosting", "pivot"]]
    {
        for flag in ["--yes", "-y", "--force", "-f"] {
            check(&[command, &[flag]].concat(), names::YES);
        }
    }
    for (command, shows_force) in [("alpha selfhosting pivot", false), ("reset", true)] {
        let text = help::render_help(&place_of(CalledAs::Kubewright, &format!("kubewright {command}")));
        assert_eq!(text.contains("--force"), shows_force, "{text}");
    }
    assert!(!run(CalledAs::Kubewright, &["reset", "--yes", "--force=false"]).flags.bool(names::YES));
    assert!(run(CalledAs::Kubeadm, &["reset", "--force"]).flags.bool(names::FORCE));
    assert_eq!(refuse(CalledAs::Kubeadm, &["reset", "--yes"]).to_string(), "unknown flag: --yes");
}

#[test]
fn a_former_name_stands_for_a_flag_of_the_same_command_and_kind() {
    for place in all_places(Edition::newest(CalledAs::Kubewright)) {
        for flag in place.flags() {
            let Some(present) = flag.stands_for else { continue };
            let is_meant = |other: &&Flag| other.name == present && other.kind == flag.kind;
            assert!(place.flags().any(|other| is_meant(&other)), "{}: --{}", place.path(), flag.name);
        }
    }
}

#[test]
fn our_own_voice_tells_stories_as_events() {
    for workflow in ["init", "join", "reset"] {
        assert_eq!(
            run(CalledAs::Kubewright, &[workflow, "-o", "json"]).flags.string(Name::new("output")),
            "json"
        );
        assert_eq!(run(CalledAs::Kubewright, &[workflow]).flags.string(Name::new("output")), "text");
        let error = refuse(CalledAs::Kubeadm, &[workflow, "--output=json"]);
        assert_eq!(error.to_string(), "unknown flag: --output");
    }
    let phase = run(CalledAs::Kubewright, &["init", "phase", "certs", "ca", "--output", "json"]);
    assert_eq!(phase.flags.string(Name::new("output")), "json");
}

/// A phase counts as documented if the page names its workflow.
#[test]
fn the_page_about_events_names_every_command_that_has_them() {
    const PAGE: &str = include_str!("../../../../../docs/reference/events.md");
    for place in all_places(Edition::newest(CalledAs::Kubewright)) {
        let names = place.names();
        let is_named = (1..=names.len()).any(|end| PAGE.contains(&format!("`{}`", names[..end].join(" "))));
        assert!(is_named || !Flags::new(place).offer_events(), "{names:?}");
    }
}

#[test]
fn errors_carry_what_a_diagnostic_needs() {
    let check = |arguments: &[&str], code: &str, message: &str, help: &str| {
        let diagnostic = Diagnostic::of(&refuse(CalledAs::Kubewright, arguments));
        assert_eq!(diagnostic.code.0, code, "{arguments:?}");
        assert_eq!(diagnostic.one_line(), message, "{arguments:?}");
        assert_eq!(diagnostic.help.as_deref(), Some(help), "{arguments:?}");
        assert_eq!(diagnostic.exit_status, 3, "{arguments:?}");
    };
    check(
        &["inti"],
        "usage.unknown-command",
        r#"unknown command "inti" for "kubewright""#,
        "did you mean init?",
    );
    check(&["init", "--dry_run"], "usage.unknown-flag", "unknown flag: --dry_run", "did you mean --dry-run?");
    check(
        &["init", "--apiserver-bind-port=x"],
        "usage.invalid-value",
        r#"--apiserver-bind-port: "x" is not a whole number"#,
        "kubewright init --help",
    );
    check(&["certs"], "usage.missing-command", "subcommand is required", "kubewright certs --help");
    check(
        &["init", "-o", "jsn"],
        "usage.invalid-value",
        r#"-o, --output: "jsn" is not one of text, json"#,
        "did you mean json?",
    );
}

#[test]
fn our_own_voice_knows_which_command_was_meant_at_any_depth() {
    let check = |arguments: &[&str], expected: &str| {
        let error = refuse(CalledAs::Kubewright, arguments);
        assert_eq!(error.help().as_deref(), Some(expected), "{arguments:?}");
        if arguments.len() > 1 {
            let error = refuse(CalledAs::Kubeadm, arguments);
            assert!(!error.reference_text().contains("Did you mean"), "{arguments:?}");
        }
    };
    check(&["renew"], "did you mean certs renew?");
    check(&["list"], "did you mean bundle list or certs kubelet-serving list or config images list?");
    check(&["certs", "renw"], "did you mean renew?");
    check(&["init", "phase", "crets"], "did you mean certs?");
    check(&["init", "phase", "certs/ca"], "did you mean certs ca?");
    check(&["join", "phase", "kubelet-strat"], "did you mean kubelet-start?");
    check(&["init", "phase", "nonsense"], "kubewright init phase --help");
}

#[test]
fn the_name_of_a_task_leads_to_its_command() {
    for (line, expected) in [
        ("backup", "kubewright etcd snapshot schedule"),
        ("backup --help", "kubewright etcd snapshot send"),
        ("etcd backup --to s3://a", "kubewright etcd snapshot send"),
        ("repair", "kubewright doctor --fix"),
        ("cluster upgrade", "kubewright cluster apply FILE"),
        ("cluster upgrade cluster.yaml --yes", "kubewright cluster apply FILE"),
    ] {
        let words = Vec::from_iter(line.split(' '));
        assert!(refuse(CalledAs::Kubewright, &words).help().unwrap().contains(expected), "{line}");
        assert_eq!(refuse(CalledAs::Kubeadm, &words).help().unwrap(), "kubeadm --help");
    }
}

#[test]
fn resuming_and_giving_up_are_words_and_no_flags() {
    for place in all_places(Edition::newest(CalledAs::Kubewright)) {
        let help = help::render_help(&place);
        assert!(!help.contains("--continue") && !help.contains("--abort"), "{help}");
    }
    for line in ["node patch continue", "node patch abort", "node runtime continue", "node runtime abort"] {
        let words = Vec::from_iter(line.split(' '));
        assert_eq!(run(CalledAs::Kubewright, &words).command, words);
    }
    assert_eq!(run(CalledAs::Kubewright, &["node", "patch", "--", "abort"]).positionals, ["abort"]);
}

#[test]
fn further_commands_are_those_of_our_own_voice_alone() {
    for name in ["explain", "man"] {
        assert_eq!(run(CalledAs::Kubewright, &[name]).command, [name]);
        let error = refuse(CalledAs::Kubeadm, &[name]);
        assert_eq!(error.to_string(), format!("unknown command {name:?} for \"kubeadm\""));
    }
}

#[test]
fn a_help_text_speaks_of_the_program_by_its_name() {
    for place in all_places(Edition::newest(CalledAs::Kubewright)) {
        let text = help::render_help(&place);
        assert!(!text.contains("{program}") && !text.contains("{name}"), "{text}");
        for command in Place::root(Edition::newest(CalledAs::Kubewright)).children() {
            assert!(!text.contains(&format!("kubeadm {} ", command.name())), "{text}");
        }
    }
}

/// The type that the value of a flag has in the table of names.
fn type_of(kind: Kind) -> &'static str {
    match kind {
        Kind::Bool(_) => "bool",
        Kind::Text(_) | Kind::Choice(_) | Kind::ModuleLevels => "str",
        Kind::Int32(_) | Kind::Verbosity => "i32",
        Kind::Int(_) => "i64",
        Kind::Duration(_) => "GoDuration",
        Kind::List(_) => "[String]",
        Kind::Pairs => "[(String, String)]",
    }
}

#[test]
fn commands_have_the_flags_that_are_read_with_the_type_that_is_read() {
    let places: Vec<_> = [CalledAs::Kubeadm, CalledAs::Kubewright]
        .into_iter()
        .map(Edition::newest)
        .flat_map(all_places)
        .collect();
    for (name, type_read) in names::KNOWN {
        let types = places.iter().flat_map(|place| place.flags().filter(|flag| flag.name == *name));
        assert!(types.map(|flag| type_of(flag.kind)).any(|found| found == *type_read), "{name}: {type_read}");
    }
}

#[test]
fn every_flag_of_every_command_has_a_value_of_its_type() {
    for place in
        [CalledAs::Kubeadm, CalledAs::Kubewright].into_iter().map(Edition::newest).flat_map(all_places)
    {
        let flags = Arguments::none(&place).flags;
        for flag in place.flags().chain(place.workflow_flags()) {
            let name = flag.name;
            match flag.kind {
                Kind::Bool(default) => assert_eq!(flags.bool(Name::new(name)), default),
                // Two flags of one name in a workflow would make defaults ambiguous.
                Kind::Text(default) => assert_eq!(flags.string(Name::new(name)), default),
                Kind::Choice(choices) => assert_eq!(flags.string(Name::new(name)), choices[0]),
                Kind::Int32(default) => assert_eq!(flags.int32(Name::new(name)), default),
                Kind::Int(default) => assert_eq!(flags.int(Name::new(name)), default),
                Kind::Duration(default) => assert_eq!(flags.duration(Name::new(name)), default),
                Kind::List(default) => assert_eq!(flags.list(Name::new(name)), default),
                Kind::Pairs => assert!(flags.pairs(Name::new(name)).is_empty()),
                Kind::Verbosity => assert_eq!(flags.int32(Name::new(name)), 0),
                Kind::ModuleLevels => assert_eq!(flags.string(Name::new(name)), ""),
            }
        }
    }
}

#[test]
fn no_flag_is_declared_twice_for_a_command() {
    for place in
        [CalledAs::Kubeadm, CalledAs::Kubewright].into_iter().map(Edition::newest).flat_map(all_places)
    {
        let mut names: Vec<&str> = place.flags().map(|flag| flag.name).collect();
        let mut letters: Vec<char> = place.flags().filter_map(|flag| flag.shorthand).collect();
        names.sort_unstable();
        letters.sort_unstable();
        assert!(names.windows(2).all(|pair| pair[0] != pair[1]), "{}: {names:?}", place.path());
        assert!(letters.windows(2).all(|pair| pair[0] != pair[1]), "{}: {letters:?}", place.path());
    }
}

/// A configuration file has no field for them.
#[test]
fn our_own_flags_can_be_combined_with_a_configuration_file() {
    for path in ["init", "join", "reset", "upgrade apply", "upgrade node", "upgrade plan"] {
        let theirs = place_of(CalledAs::Kubeadm, &format!("kubeadm {path}"));
        let ours = place_of(CalledAs::Kubewright, &format!("kubewright {path}"));
        for flag in ours.own_flags().filter(|flag| theirs.flags().all(|other| other.name != flag.name)) {
            let mixed = cluster::api::validate_mixed_arguments(&["config", flag.name]);
            assert!(mixed.is_ok(), "{path} --{}", flag.name);
        }
    }
}

#[test]
fn a_phase_reads_the_flags_of_its_workflow() {
    let phase = run(CalledAs::Kubeadm, &["init", "phase", "preflight"]);
    assert!(!phase.flags.defines(Name::<str>::new("apiserver-bind-port")));
    assert_eq!(phase.flags.int32(Name::new("apiserver-bind-port")), 6443);
    let whole = run(CalledAs::Kubeadm, &["init"]);
    assert!(!whole.flags.defines(Name::<str>::new("kubeconfig-dir")));
    assert_eq!(whole.flags.string(Name::new("kubeconfig-dir")), "/etc/kubernetes");
    assert!(whole.flags.pairs(Name::new("apiserver-extra-args")).is_empty());
}

#[test]
fn a_kubeconfig_that_is_searched_for_has_no_default_but_shows_one() {
    assert_eq!(run(CalledAs::Kubeadm, &["token", "list"]).flags.string(Name::new("kubeconfig")), "");
    assert_eq!(
        run(CalledAs::Kubeadm, &["reset"]).flags.string(Name::new("kubeconfig")),
        "/etc/kubernetes/admin.conf"
    );
    let text = help::render_help(&place_of(CalledAs::Kubeadm, "kubeadm token"));
    assert!(text.contains(r#"(default "/etc/kubernetes/admin.conf")"#));
}

#[test]
fn values_are_not_shown_for_debugging() {
    let arguments = ["token", "create", "abcdef.0123456789abcdef", "--certificate-key", "abc"];
    let shown = format!("{:?}", parse_as(CalledAs::Kubeadm, &arguments));
    assert!(
        shown.contains("certificate-key") && !shown.contains("abcdef") && !shown.contains("\"abc\""),
        "{shown}"
    );
}

#[test]
fn an_argument_that_is_not_text_is_refused() {
    let arguments = [OsString::from("init"), OsString::from_vec(b"--config=/\xff".to_vec())];
    let Parsed::Failed(error) = parse(Edition::newest(CalledAs::Kubeadm), &arguments) else {
        panic!("accepted")
    };
    assert_eq!(error.to_string(), "argument 2 is not valid UTF-8: \"--config=/\u{fffd}\"");
}

#[test]
fn our_own_voice_completes_values() {
    let check = |called_as: CalledAs, word: &[&str], expected: &str| {
        let arguments = [&["__completeNoDesc"], word].concat();
        assert_eq!(print(called_as, &arguments), expected, "{word:?}");
    };
    check(CalledAs::Kubewright, &["version", "-o", ""], "yaml\njson\nshort\n:4\n");
    check(CalledAs::Kubewright, &["version", "--output=j"], "json\n:4\n");
    check(CalledAs::Kubewright, &["reset", "--skip-phases", "pre"], "preflight\n:4\n");
    check(
        CalledAs::Kubewright,
        &["init", "--skip-phases=preflight,etcd"],
        "preflight,etcd\npreflight,etcd/local\n:4\n",
    );
    check(CalledAs::Kubewright, &["init", "--config", "x"], ":0\n");
    check(CalledAs::Kubewright, &["completion", ""], "bash\nzsh\nfish\npowershell\n:4\n");
    check(CalledAs::Kubeadm, &["version", "-o", ""], ":0\n");
    check(CalledAs::Kubeadm, &["completion", ""], "bash\nzsh\n:4\n");
}

/// Parses pseudo-random sequences of arguments that have a special meaning to the parser.
#[test]
fn nothing_that_is_typed_makes_it_panic() {
    let words: [&[u8]; 24] = [
        b"",
        b"-",
        b"--",
        b"---",
        b"--=",
        b"-=",
        b"-v",
        b"-v=",
        b"-h",
        b"--help",
        b"=",
        b"init",
        b"phase",
        b"certs",
        b"help",
        b"__complete",
        b"token",
        b"create",
        b"--skip-phases",
        b"\"a\n",
        b"\xff",
        "-é".as_bytes(),
        b"-test.",
        b"--token-ttl=1h",
    ];
    let mut state: u32 = 1;
    let mut next = |limit: usize| {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (state >> 8) as usize % limit
    };
    for _ in 0..20_000 {
        let length = next(7);
        let arguments: Vec<OsString> =
            (0..length).map(|_| OsString::from_vec(words[next(words.len())].to_vec())).collect();
        for called_as in [CalledAs::Kubeadm, CalledAs::Kubewright] {
            if let Parsed::Failed(error) = parse(Edition::newest(called_as), &arguments) {
                assert!(!error.to_string().is_empty() && error.help().is_some(), "{arguments:?}");
            }
        }
    }
}
