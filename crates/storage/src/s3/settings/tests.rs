//! Files as people write them. These tests only parse, because the default server is Amazon's.

use super::*;

const KEYS: &str = "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=se/cr=et\n";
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

#[track_caller]
fn check_refused(text: &str, beginning: &str) {
    let reason = Settings::parse(text, "b").map(|it| it.server).expect_err(text);
    assert!(reason.starts_with(beginning), "{reason}: {text}");
    assert!(!["se/cr", "hunter2", "minio.lan"].iter().any(|it| reason.contains(it)), "{reason}");
}

#[test]
fn credentials_are_read_as_people_write_them() {
    let texts = [
        KEYS,
        "\u{feff}export AWS_ACCESS_KEY_ID='id'\r\n\r\n# a comment\r\nexport AWS_SECRET_ACCESS_KEY=\"se/cr=et\" # ours\r\nAWS_SESSION_TOKEN=",
        "[other]\naws_access_key_id = x\n[default]\naws_access_key_id = id ; ours\naws_secret_access_key = se/cr=et",
        "[backup]\naws_access_key_id=id\naws_secret_access_key=se/cr=et",
        "AWS_ACCESS_KEY_ID=id\rAWS_SECRET_ACCESS_KEY=se/cr=et\rAWS_SESSION_TOKEN= # none\r",
        "AWS_ACCESS_KEY_ID=id; AWS_SECRET_ACCESS_KEY=se/cr=et\nexport AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY",
    ];
    texts.into_iter().for_each(|text| check(text, AMAZON));
    check_refused("AWS_ACCESS_KEY_ID=id", "it lacks AWS_SECRET_ACCESS_KEY");
    check_refused("id:hunter2", "line 1 is not of the form NAME=VALUE");
}

#[test]
fn a_server_is_used_in_every_spelling() {
    let names = "AWS_ENDPOINT_URL AWS_ENDPOINT AWS_ENDPOINTS AWS_ENDPOINT_URL_S3 AWS_S3_ENDPOINT AWS_S3_ENDPOINT_URL S3_ENDPOINT \
                 S3_URL S3_HOST s3Url endpoint endpoint_url endpointUrl host_base MINIO_ENDPOINT MINIO_SERVER_URL MINIO_HOST \
                 RCLONE_S3_ENDPOINT RCLONE_CONFIG_STORE_ENDPOINT etcd-s3-endpoint aws_endpoint";
    let forms = [
        "N=V",
        "export N='V'",
        "export\tN=V;",
        "declare -x N=\"V\"",
        "N = V/ # ours",
        "N: V",
        "- N=V",
        "\"N\": \"V\",",
        "set \"N=V\"",
        "$env:N = \"V\"",
        "Environment=\"A=b\" \"N=V\"",
        "export A=b N=V",
        "A=b; N=V",
        "--N=V",
    ];
    for name in names.split_whitespace() {
        for form in forms {
            check(&format!("{KEYS}{}", form.replace('V', OURS).replace('N', name)), OURS);
        }
    }
}

#[test]
fn the_files_of_other_tools_are_read() {
    let texts = [
        "[store]\ntype = s3\nprovider = Minio\naccess_key_id = id\nsecret_access_key = se/cr=et\nendpoint = http://minio.lan:9000",
        "[default]\naccess_key = id\nsecret_key = se/cr=et\nhost_base = minio.lan:9000\nhost_bucket = %(bucket)s.minio.lan:9000\n\
         use_https = False\ncloudfront_host = cloudfront.amazonaws.com\nproxy_host =\nproxy_port = 0\n\
         gpg_decrypt = %(gpg_command)s -d --verbose --no-use-agent -o %(output_file)s %(input_file)s\n\
         website_endpoint = http://%(bucket)s.s3-website-%(location)s.amazonaws.com/",
        "[a]\naws_access_key_id = id\naws_secret_access_key = se/cr=et\n[profile a]\ns3 =\n  endpoint_url = http://minio.lan:9000",
        "[default]\naws_access_key_id = id\naws_secret_access_key = se/cr=et\nservices = own\n[services own]\n\
         sts =\n  endpoint_url = http://sts.lan\ns3 =\n  endpoint_url = http://minio.lan:9000",
        "MINIO_ROOT_USER=id\nMINIO_ROOT_PASSWORD=se/cr=et\nMINIO_HOST=minio.lan\nMINIO_PORT=9000\nMINIO_SECURE=false",
        "{\"accessKey\":\"id\",\"secretKey\":\"se/cr=et\",\"endpoint\":\"http://minio.lan:9000\"}",
        "---\nAccess Key: id\nSecret Key: se/cr=et\nEndpoint: http://minio.lan:9000",
    ];
    texts.into_iter().for_each(|text| check(text, OURS));
}

#[test]
fn a_profile_of_s3cmd_reaches_the_region_of_its_bucket() {
    let read = |location: &str, host: &str, more: &str| {
        let text = format!(
            "[default]\naccess_key = id\naccess_token = \nbucket_location = {location}\nhost_base = {host}\n\
             host_bucket = %(bucket)s.{host}\nsecret_key = se/cr=et\nsignurl_use_https = False\n\
             simpledb_host = sdb.amazonaws.com\nuse_https = True\n{more}"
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
    assert_eq!(read("fr-par", "s3.example.org", ""), "fr-par https://s3.example.org/");
    assert_eq!(read(":cold", "s3.example.org", ""), "us-east-1 https://s3.example.org/");
    check(&format!("{KEYS}endpoint = https://s3.amazonaws.com"), "https://s3.amazonaws.com");
    check(&format!("{KEYS}BUCKET_LOCATION=cellar"), AMAZON);
    check("access_key = id\nsecret_key = se/cr=et\nbucket_location = US", AMAZON);
    check_refused(
        "access_key = id\nsecret_key = hunter2\nbucket_location = fr-par",
        "line 3 is not meant for Amazon",
    );
}

#[test]
fn only_the_token_of_the_keys_is_sent() {
    let texts = [
        "access_key = id\naccess_token = to/ken=\nsecret_key = secret",
        "{\n  \"Code\" : \"Success\",\n  \"Type\" : \"AWS-HMAC\",\n  \"AccessKeyId\" : \"ASIA1\",\n  \
         \"SecretAccessKey\" : \"secret\",\n  \"Token\" : \"to/ken=\",\n  \"Expiration\" : \"2027-01-05T03:00:00Z\"\n}",
        "AWS_ACCESS_KEY_ID=ASIA1\nAWS_SECRET_ACCESS_KEY=secret\nAWS_SESSION_TOKEN=to/ken=\nTOKEN=other",
    ];
    for text in texts {
        assert_eq!(Settings::parse(text, "b").unwrap().token.expect(text).expose(), "to/ken=");
    }
    check(&format!("{KEYS}TOKEN=hunter2\nACCESS_TOKEN=hunter2"), AMAZON);
}

#[test]
fn nothing_goes_to_amazon_if_the_file_points_elsewhere() {
    let lines = [
        "AWS_ENDPIONT=http://minio.lan:9000",
        "TARGET=minio.lan:9000",
        "WHERE=minio.lan",
        "WHERE=10.0.0.7",
        "WHERE=[fd00::1]:9000",
        "MY_HOST=minio",
        "URL=https://ec2-1-2-3-4.compute-1.amazonaws.com",
        "MC_HOST_store=https://id:hunter2@minio.lan",
        "RESTIC_REPOSITORY=s3:minio.lan/b",
        "AWS_ENDPOINT_URL_STS=http://minio.lan",
        "OPTIONS=\"--quiet --endpoint-url http://minio.lan\"",
        "AWS_REGION=eu-west-1 minio.lan:9000",
        "AWS_ENDPOINT=$SERVER",
        "AWS_ENDPOINT=http://id:hunter2@minio.lan",
        "AWS_ENDPOINT=ftp://minio.lan",
        "AWS_ENDPOINT http://minio.lan",
        "http://minio.lan/?a=b",
        "RCLONE_S3_PROVIDER=Wasabi",
        "BACKUP_SERVER=nas",
        "AWS_REGION=auto",
    ];
    lines.into_iter().for_each(|line| check_refused(&format!("{KEYS}{line}"), "line 3 "));
    check_refused(&format!("{KEYS}[minio]\naws_access_key_id=x\nendpoint_url={OURS}"), "line 5 ");
    check_refused("MINIO_ACCESS_KEY=id\nMINIO_SECRET_KEY=hunter2", "line 1 is not meant for Amazon");
}

#[test]
fn two_servers_are_refused() {
    let with = |line: &str| format!("{KEYS}AWS_ENDPOINT_URL={OURS}\n{line}");
    let others = [
        "AWS_ENDPOINT_URL=http://other:9000",
        "AWS_ENDPOINT=http://minio.lan:9001",
        "S3_ENDPOINT=https://minio.lan:9000",
        "S3_ENDPOINT=https://s3.amazonaws.com",
        "S3_TARGET=other:9000",
        "HOST=other",
        "BACKUP_ENDPOINT=http://other",
    ];
    others.into_iter().for_each(|line| check_refused(&with(line), "lines 3 and 4 name different servers"));
    for line in ["AWS_ENDPOINT=MINIO.lan:9000/", "MC_HOST_a=http://id:hunter2@minio.lan:9000"] {
        check(&with(line), OURS);
    }
}

#[test]
fn lines_about_other_things_change_nothing() {
    let others = "BUCKET=my.backups\nTARGET=s3://my.backups/prod\nS3_URL=s3://b\nS3_SCRIPT=run.sh\nETCD_ENDPOINT=https://etcd:2379\n\
                  AWS_CONFIG_FILE=aws.ini\nAT=12:30\nRELEASE=1.37.0\n\
                  PASSWORD=a:1\nMINIO_ROOT_USER=admin\nAWS_ROLE_ARN=arn:aws:iam::1:role/a\nAWS_ENDPOINT_URL=\n# AWS_ENDPOINT=http://old\n";
    check(&format!("{KEYS}{others}"), AMAZON);
    check(&format!("{KEYS}host_base = s3.amazonaws.com\nhost_bucket = %(bucket)s.s3.amazonaws.com"), AMAZON);
    let beside = [
        "MONITOR_URL=https://ping.example.org/1",
        "AWS_ENDPOINT_URL_STS=https://sts.lan",
        "MINIO_BROWSER_REDIRECT_URL=http://minio.lan:9001",
        "[other]\naws_access_key_id=x\nendpoint_url=http://other",
    ];
    beside
        .into_iter()
        .for_each(|line| check(&format!("{KEYS}{others}AWS_ENDPOINT_URL={OURS}\n{line}"), OURS));
    check(&format!("{KEYS}AWS_ENDPOINT_URL_S3={OURS}\nAWS_ENDPOINT_URL=http://all.lan"), OURS);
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
    check("endpoint = example.org\nforce_path_style = false", "b", "https://b.example.org", "");
    check("endpoint = example.org\nforce_path_style = true", "b", "https://example.org", "/b");
    check("endpoint = example.org\nforce_path_style = false", "b.c", "https://example.org", "/b.c");
    check("endpoint = http://10.0.0.1\nforce_path_style = false", "b", "http://10.0.0.1", "/b");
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
    assert_eq!(proxy("endpoint=http://minio.lan", &of_caller), "http://plain:1");
    assert_eq!(proxy("endpoint=http://minio.lan\nno_proxy=a.org,.lan", &of_caller), "");
    assert_eq!(proxy("https_proxy=own:1", &[("HTTPS_PROXY", "tls:1"), ("NO_PROXY", "*")]), "http://own:1");
    assert_eq!(proxy("ALL_PROXY=socks5://own:1", &of_caller), "socks5://own:1");
    for address in ["http://me:hunter2/x@proxy:1", "http://me:hunter2%zz@proxy:1", ":::bad", "ftp://proxy"] {
        check_refused(&format!("{KEYS}HTTPS_PROXY={address}"), "line 3 has no address of a proxy");
    }
}
