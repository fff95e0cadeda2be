//! Files as people write them. These tests only parse, because the default server is Amazon's.

use super::*;

const KEYS: &str = "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=se/cr=et\n";
const S3CMD: &str = "[default]\naccess_key = id\nsecret_key = se/cr=et\n";
const RCLONE: &str = "[store]\ntype = s3\naccess_key_id = id\nsecret_access_key = se/cr=et\n";
const AWS: &str = "[default]\naws_access_key_id = id\naws_secret_access_key = se/cr=et\n";
const JSON: &str = "{\n  \"AccessKeyId\": \"id\",\n  \"SecretAccessKey\": \"se/cr=et\"\n}\n";
const OURS: &str = "http://minio.lan:9000";
const AMAZON: &str = "https://b.s3.us-east-1.amazonaws.com";

#[track_caller]
fn check(text: &str, server: &str) {
    let found = Settings::parse(text, "b").unwrap_or_else(|e| panic!("{e}: {text}"));
    assert_eq!(
        (found.key_id.as_str(), found.secret.expose().as_str(), found.token, found.server.to_string()),
        ("id", "se/cr=et", None, format!("{server}/")),
        "{text}"
    );
}

/// The address of the bucket.
#[track_caller]
fn address(text: &str, bucket: &str) -> String {
    let found = Settings::parse(text, bucket).unwrap_or_else(|e| panic!("{e}: {text}"));
    format!("{}{}", found.server.to_string().trim_end_matches('/'), found.root)
}

#[track_caller]
fn check_refused(text: &str, beginning: &str) {
    let reason = Settings::parse(text, "b").map(|it| it.server).expect_err(text);
    assert!(reason.starts_with(beginning), "{reason}: {text}");
    assert!(!["se/cr", "hunter2", "minio.lan"].iter().any(|it| reason.contains(it)), "{reason}");
}

#[test]
fn variables_are_read_as_a_shell_or_systemd_reads_them() {
    let texts = [
        KEYS,
        "#!/bin/sh\nset -a\nexport AWS_ACCESS_KEY_ID='id'\n\nexport\tAWS_SECRET_ACCESS_KEY=\"se/cr=et\" # ours\nAWS_SESSION_TOKEN= # none",
        "; systemd's comment\n  AWS_ACCESS_KEY_ID = id  \nAWS_SECRET_ACCESS_KEY=se/cr=et",
        "AWS_ACCESS_KEY_ID=old\nAWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=se/cr=et\nexport AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY",
    ];
    texts.into_iter().for_each(|text| check(text, AMAZON));
    check(&format!("{KEYS}AWS_CREDENTIAL_EXPIRATION=2027-01-05T03:00:00+00:00"), AMAZON);
    check(&format!("{KEYS}AWS_ENDPOINT_URL_S3={OURS}\nAWS_ENDPOINT_URL=http://all.lan"), OURS);
    check(
        &format!("{KEYS}AWS_ENDPOINT_URL={OURS}\nTOKEN=other\nPATH=$PATH:/opt\nMONITOR=https://example.org"),
        OURS,
    );
}

#[test]
fn a_variable_has_the_value_of_an_earlier_line_and_never_that_of_the_process() {
    // Every process that runs this test has a `PATH`.
    let text = "PATH=id\nSTORE_HOST=minio.lan\nAWS_ACCESS_KEY_ID=${PATH}\nAWS_SECRET_ACCESS_KEY=se/cr=et\n\
                AWS_ENDPOINT_URL=\"http://$STORE_HOST:9000\"";
    check(text, OURS);
    for value in ["$PATH", "${PATH}", "\"a$PATH\"", "$LATER\nLATER=a", "$AWS_ENDPOINT_URL", "${NONE:-a}"] {
        check_refused(
            &format!("{KEYS}AWS_ENDPOINT_URL={value}"),
            "AWS_ENDPOINT_URL uses a variable that no earlier line sets",
        );
    }
    for value in ["'a$PATH #;'", "\"a\\$PATH #;\""] {
        let found = Settings::parse(&format!("{KEYS}AWS_SECRET_ACCESS_KEY={value}"), "b").unwrap();
        assert_eq!(found.secret.expose(), "a$PATH #;");
    }
    check_refused(&format!("{S3CMD}access_token = $PATH"), "s3cmd takes access_token from its environment");
}

#[test]
fn each_tool_names_its_server_with_any_line_ends() {
    let texts = [
        format!("{KEYS}AWS_ENDPOINT_URL={OURS}"),
        format!("{JSON}AWS_ENDPOINT_URL={OURS}"),
        format!("{AWS}endpoint_url = {OURS}\n[other]\naws_access_key_id = x\nendpoint_url = http://other"),
        format!("{AWS}  endpoint_url = {OURS}"),
        format!("{}[profile a]\ns3 =\n  endpoint_url = {OURS}", AWS.replace("default", "a")),
        format!(
            "{AWS}services = own\n[services own]\nsts =\n  endpoint_url = http://sts.lan\ns3 =\n  endpoint_url = {OURS}"
        ),
        format!("[nas]\ntype = sftp\nhost = nas.lan\n\n{RCLONE}; ours\nprovider = Minio\nendpoint = {OURS}"),
        format!("{S3CMD}host_base = minio.lan:9000\nuse_https = False"),
        format!("# no heading\n{}host_base = \"{OURS}\"", S3CMD.replace("[default]", "")),
        format!("AWS_ENDPOINT_URL={OURS}\n{S3CMD}host_base = s3.amazonaws.com"),
    ];
    for text in texts {
        for line_end in ["\n", "\r\n", "\r", " \n\n"] {
            check(&text.replace('\n', line_end), OURS);
        }
    }
}

#[test]
fn a_profile_for_amazon_may_have_other_settings() {
    check(
        &format!("{AWS}output = json\nmfa_serial = arn:aws:iam::1:mfa/a\n[profile b]\nregion = eu-west-1"),
        AMAZON,
    );
    check(
        &format!(
            "{RCLONE}provider = AWS\nserver_side_encryption = aws:kms\n[nas]\ntype = sftp\nhost = nas.lan"
        ),
        AMAZON,
    );
    check(S3CMD, AMAZON);
}

#[test]
fn a_secret_in_a_profile_has_no_comment_and_no_escapes() {
    let found = Settings::parse(&format!("{RCLONE}secret_access_key = $a#b;c\\n"), "b").unwrap();
    assert_eq!(found.secret.expose(), "$a#b;c\\n");
}

#[test]
fn a_profile_of_s3cmd_reaches_the_region_of_its_bucket() {
    let read = |location: &str, host: &str, more: &str| {
        let text = format!(
            "[default]\naccess_key = id\naccess_token = \nbucket_location = {location}\nhost_base = {host}\n\
             host_bucket = %(bucket)s.{host}\nsecret_key = se/cr=et\nsignurl_use_https = False\n\
             simpledb_host = sdb.amazonaws.com\ncloudfront_host = cloudfront.amazonaws.com\nproxy_host =\nproxy_port = 0\n\
             gpg_decrypt = %(gpg_command)s -d --passphrase-fd %(passphrase_fd)s\nwebsite_index = index.html\n\
             website_endpoint = http://%(bucket)s.s3-website-%(location)s.amazonaws.com/\ncheck_ssl_hostname = True\nuse_https = True\n{more}"
        );
        let found = Settings::parse(&text, "b").unwrap();
        format!("{} {}", found.region, found.server)
    };
    for (location, more, region) in [
        ("US", "", "us-east-1"),
        ("EU", "", "eu-west-1"),
        ("ap-south-1", "", "ap-south-1"),
        ("ap-south-1", "use_https = False", "ap-south-1"),
        ("ap-south-1", "AWS_REGION=eu-north-1", "eu-north-1"),
    ] {
        assert_eq!(
            read(location, "s3.amazonaws.com", more),
            format!("{region} https://b.s3.{region}.amazonaws.com/")
        );
    }
    assert_eq!(read("fr-par", "s3.example.org", ""), "fr-par https://b.s3.example.org/");
    assert_eq!(read(":cold", "s3.example.org", ""), "us-east-1 https://b.s3.example.org/");
}

#[test]
fn host_bucket_of_s3cmd_is_followed() {
    let with = |template: &str| {
        format!("{S3CMD}host_base = minio.lan:9000\nuse_https = no\nhost_bucket = {template}\n")
    };
    assert_eq!(address(&with("%(bucket)s.minio.lan:9000"), "b"), "http://b.minio.lan:9000");
    assert_eq!(address(&with("%(bucket)s.minio.lan:9000"), "b.c"), "http://minio.lan:9000/b.c");
    assert_eq!(address(&format!("{S3CMD}host_bucket = %(bucket)s.minio.lan"), "b"), "https://b.minio.lan");
    for template in [
        "minio.lan:9000",
        "minio.lan:9000/%(bucket)s",
        "%(bucket)s.s3.amazonaws.com",
        "%(bucket)s.minio.lan:9000\nAWS_S3_ADDRESSING_STYLE=path",
    ] {
        assert_eq!(address(&with(template), "b"), "http://minio.lan:9000/b", "{template}");
    }
    check_refused(&with("%(bucket)s-1.minio.lan"), "host_bucket must begin");
    check_refused(&format!("{S3CMD}host_bucket = minio.lan"), "host_bucket must begin");
}

#[test]
fn the_provider_of_rclone_is_followed() {
    for (more, bucket, expected) in [
        ("provider = Alibaba", "b", "https://b.example.org"),
        ("provider = TencentCOS\nforce_path_style = true", "b", "https://b.example.org"),
        ("provider = Ceph", "b", "https://example.org/b"),
        ("force_path_style = false", "b", "https://b.example.org"),
        ("force_path_style = false", "b.c", "https://example.org/b.c"),
        ("force_path_style = false\nendpoint = http://10.0.0.1", "b", "http://10.0.0.1/b"),
    ] {
        assert_eq!(address(&format!("{RCLONE}endpoint = example.org\n{more}"), bucket), expected, "{more}");
    }
}

#[test]
fn temporary_credentials_have_their_token() {
    let texts = [
        format!("{KEYS}AWS_SESSION_TOKEN=to/ken="),
        format!("{AWS}aws_session_token = to/ken="),
        format!("{RCLONE}session_token = to/ken="),
        format!("{S3CMD}access_token = to/ken="),
        JSON.replace('{', r#"{"Code": "Success", "Type": "AWS-HMAC", "Token": "to\/ken=", "Expiration": "2027-01-05T03:00:00Z","#),
        JSON.replace('{', r#"{"Version": 1, "Later": "field", "SessionToken": "to/ken=", "RoleArn": "arn:aws:iam::1:role/a","#),
    ];
    for text in texts {
        assert_eq!(Settings::parse(&text, "b").unwrap().token.expect(&text).expose(), "to/ken=");
    }
}

#[test]
fn nothing_goes_to_amazon_if_the_file_may_point_elsewhere() {
    for (keys, more, beginning) in [
        (KEYS, "S3_ENDPOINT=http://minio.lan", "S3_ENDPOINT is not read"),
        (KEYS, "WHERE=nas", "WHERE is not read"),
        (KEYS, "WHERE=$SERVER", "WHERE is not read"),
        (KEYS, "Environment=AWS_ENDPOINT_URL=http://minio.lan", "Environment is not read"),
        (KEYS, "$env:AWS_ENDPOINT_URL = \"http://minio.lan\"", "a line is not read"),
        (KEYS, "http://id:hunter2@minio.lan/?a=b", "a line is not read"),
        (KEYS, "hunter2==", "a line is not read"),
        (KEYS, "AWS_PAGER=less AWS_ENDPOINT_URL=http://minio.lan", "AWS_PAGER is not read"),
        (KEYS, "AWS_SECRET_ACCESS_KEY=hunter2 S3_HOST=minio.lan", "AWS_SECRET_ACCESS_KEY has more text"),
        (KEYS, "AWS_SECRET_ACCESS_KEY=hunter2;S3_HOST=minio.lan", "AWS_SECRET_ACCESS_KEY has more text"),
        (KEYS, "AWS_REGION=eu-west-1 minio.lan", "AWS_REGION has more text"),
        (KEYS, "AWS_ENDPOINT_URL=minio.lan\nAWS_ENDPOINT_URL=", "AWS_ENDPOINT_URL is empty"),
        (RCLONE, "[nas]\ntype = sftp\nAWS_ENDPOINT_URL=minio.lan", "AWS_ENDPOINT_URL in another profile"),
        (KEYS, "AWS_REGION=auto", "the region is not Amazon's"),
        (JSON, "url=minio.lan", "url is not read"),
        (AWS, "endpoint = nas", "endpoint is not read"),
        (AWS, "s3 =\n  endpiont = minio.lan", "s3.endpiont is not read"),
        (AWS, "[profile b]\nendpoint_url = http://minio.lan", "endpoint_url in another profile"),
        (RCLONE, "host_base = minio.lan", "host_base is not read"),
        (RCLONE, "provider = Wasabi", "the provider is not Amazon's"),
        (S3CMD, "bucket_location = fr-par", "the region is not Amazon's"),
    ] {
        check_refused(&format!("{keys}{more}"), beginning);
    }
    check_refused(&JSON.replace('{', r#"{"s3": {"url": "minio.lan"},"#), "s3 is not read");
    for value in [
        "http://id:hunter2@minio.lan",
        "ftp://minio.lan",
        "minio.lan:port",
        "minio.lan:70000",
        "http://",
        "'$HOST'",
    ] {
        check_refused(&format!("{KEYS}AWS_ENDPOINT_URL={value}"), "AWS_ENDPOINT_URL is not the address");
    }
}

#[test]
fn other_forms_are_refused_with_their_cause() {
    for line in [
        "id:hunter2",
        "AWS_ENDPOINT_URL: minio.lan",
        "set \"A=hunter2\"",
        "declare -x A=hunter2",
        "A=\"hunter2\nB=c\"",
        ". hunter2",
    ] {
        check_refused(&format!("{KEYS}{line}"), "line 3 is not of the form NAME=VALUE");
    }
    for (keys, more, beginning) in [
        ("", "", "it lacks AWS_ACCESS_KEY_ID"),
        ("", "MINIO_ROOT_USER=id\nMINIO_ROOT_PASSWORD=hunter2", "it lacks AWS_ACCESS_KEY_ID"),
        ("", "AWS_ACCESS_KEY_ID=id", "it lacks AWS_SECRET_ACCESS_KEY"),
        ("", "A\0W\0S\0", "it is not text"),
        ("", "{\n\"Token\": hunter2}", "line 2 is not valid JSON"),
        ("", "[store]\ntype = s3\nenv_auth = true", "no profile has"),
        (JSON, "hunter2", "line 5 is not of the form"),
        (KEYS, "AWS_SECRET_ACCESS_KEY=$(cat hunter2)", "AWS_SECRET_ACCESS_KEY is the output of a command"),
        (KEYS, "AWS_SECRET_ACCESS_KEY=\u{201c}hunter2\u{201d}", "AWS_SECRET_ACCESS_KEY has a character"),
        (KEYS, "AWS_S3_ADDRESSING_STYLE=hunter2", "AWS_S3_ADDRESSING_STYLE is neither"),
        (KEYS, &"A=a$A$A\n".repeat(64), "it has more than 32 dollar signs"),
        (RCLONE, "type = s3 ; ours\naccess_key_id = id ; ours", "access_key_id has more text"),
        (AWS, "hunter2", "a line of the profile is neither"),
        (AWS, "[hunter2", "a line of the profile is neither"),
        (AWS, "region = eu-west-1 ; ours", "region has more text"),
        (RCLONE, "[second]\naccess_key_id = hunter2", "it has several profiles"),
    ] {
        check_refused(&format!("{keys}{more}"), beginning);
    }
}

#[test]
fn both_styles_of_address() {
    let check = |more: &str, bucket: &str, server: &str, root: &str| {
        let found = Settings::parse(&format!("{KEYS}{more}"), bucket).unwrap();
        assert_eq!((found.server.to_string(), found.root.as_str()), (format!("{server}/"), root));
    };
    check("", "b", AMAZON, "");
    check(
        "AWS_REGION=eu-west-1\nAWS_DEFAULT_REGION=us-west-2",
        "b.c",
        "https://s3.eu-west-1.amazonaws.com",
        "/b.c",
    );
    check("AWS_ENDPOINT_URL=http://10.0.0.1:8333/", "b", "http://10.0.0.1:8333", "/b");
    check("AWS_ENDPOINT_URL=http://[fd00::1]:80", "b", "http://[fd00::1]", "/b");
    check("AWS_ENDPOINT_URL=example.org:443/s3", "b", "https://example.org", "/s3/b");
    check(
        "AWS_ENDPOINT_URL=https://example.org\nAWS_S3_ADDRESSING_STYLE=virtual",
        "b",
        "https://b.example.org",
        "",
    );
}

#[test]
fn a_proxy_in_the_file_replaces_those_of_the_caller() {
    let proxy = |more: &str, of_caller: &[(&str, &str)]| {
        let of_caller: Vec<_> =
            of_caller.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
        Settings::parse(&format!("{KEYS}{more}"), "b").unwrap().proxy(&of_caller).unwrap_or_default()
    };
    let of_caller = [("https_proxy", "tls:1"), ("http_proxy", "plain:1")];
    assert_eq!(proxy("", &of_caller), "http://tls:1");
    assert_eq!(proxy("AWS_ENDPOINT_URL=http://minio.lan", &of_caller), "http://plain:1");
    assert_eq!(proxy("AWS_ENDPOINT_URL=http://minio.lan\nno_proxy=a.org,.lan", &of_caller), "");
    assert_eq!(proxy("https_proxy=own:1", &[("HTTPS_PROXY", "tls:1"), ("NO_PROXY", "*")]), "http://own:1");
    assert_eq!(proxy("ALL_PROXY=socks5://own:1", &of_caller), "socks5://own:1");
    for address in ["http://me:hunter2/x@proxy:1", "http://me:hunter2%zz@proxy:1", ":::bad", "ftp://proxy"] {
        check_refused(&format!("{KEYS}HTTPS_PROXY={address}"), "HTTPS_PROXY is not the address of a proxy");
    }
}

#[test]
fn the_proxy_of_s3cmd_is_used() {
    let proxy = |more: &str| {
        Settings::parse(&format!("{S3CMD}host_base = minio.lan\nproxy_host = own\n{more}"), "b")
            .unwrap()
            .proxy(&[])
    };
    assert_eq!(proxy("").as_deref(), Some("http://own:3128"));
    assert_eq!(proxy("proxy_port = 8080\nuse_https = False").as_deref(), Some("http://own:8080"));
    assert_eq!(proxy("NO_PROXY=*"), None);
    check_refused(
        &format!("{S3CMD}proxy_host = own\nproxy_port = hunter2"),
        "proxy_host with proxy_port is not",
    );
}
