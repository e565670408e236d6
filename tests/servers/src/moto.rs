//! moto as an S3 server with one bucket. botocore verifies signed requests. Unsigned requests are accepted, so that tests can make their
//! own.

use std::path::Path;

use anyhow::{Result, ensure};
use flotilla_free_ports::free_port;
use tempfile::TempDir;

use crate::process::{Daemon, python};

const PROGRAM: &str = r#"
import hashlib, io, sys, threading
from urllib.parse import quote
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from moto.moto_server.werkzeug_app import create_backend_app
from moto.s3.models import s3_backends
from werkzeug import Request, Response
from werkzeug.serving import run_simple
s3_backends["123456789012"]["aws"].create_bucket(sys.argv[2], "us-east-1")
moto, turn = create_backend_app("s3"), threading.Lock()

# moto is not safe for threads: requests that meet while it builds its routes fail with 500.
def one_at_a_time(environ, start_response):
    with turn:
        return moto(environ, start_response)

def is_signed_correctly(request, body):
    fields = dict(field.strip().split("=") for field in request.headers["authorization"].split(","))
    headers = {name: request.headers[name] for name in fields["SignedHeaders"].split(";")}
    headers["x-amz-content-sha256"] = hashlib.sha256(body).hexdigest()
    url = f"http://{request.host}{quote(request.path)}?{request.query_string.decode()}"
    copy = AWSRequest(request.method, url, headers)
    copy.context["timestamp"] = headers["x-amz-date"]
    signer = S3SigV4Auth(Credentials("any", sys.argv[3]), "s3", "us-east-1")
    return signer.signature(signer.string_to_sign(copy, signer.canonical_request(copy)), copy) == fields["Signature"]

@Request.application
def checked(request):
    body = request.get_data()
    request.environ["wsgi.input"] = io.BytesIO(body)
    if "authorization" in request.headers and not is_signed_correctly(request, body):
        return Response("<Error><Code>SignatureDoesNotMatch</Code></Error>", 403)
    return one_at_a_time

run_simple("127.0.0.1", int(sys.argv[1]), checked, threaded=True)
"#;

const DOWNLOAD: &str = r#"
import boto3, sys
port, bucket, secret = sys.argv[1:]
s3 = boto3.client("s3", "us-east-1", endpoint_url=f"http://127.0.0.1:{port}", aws_access_key_id="key", aws_secret_access_key=secret)
for number, row in enumerate(s3.list_objects_v2(Bucket=bucket)["Contents"]):
    with open(str(number), "wb") as file:
        file.write(s3.get_object(Bucket=bucket, Key=row["Key"])["Body"].read())
"#;

pub struct Moto {
    pub port: u16,
    _process: Daemon,
    _folder: TempDir,
}

impl Moto {
    pub const BUCKET: &str = "files";
    /// The secret of every access key.
    pub const SECRET: &str = "correct-horse";

    pub async fn start() -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let port = free_port()?;
        let mut command = python();
        command.args(["-c", PROGRAM, &port.to_string(), Self::BUCKET, Self::SECRET]);
        command.env_clear().env("AWS_EC2_METADATA_DISABLED", "true").env("HOME", folder.path());
        // Otherwise moto takes the first label of a host name for the bucket.
        command.env("S3_IGNORE_SUBDOMAIN_BUCKETNAME", "true");
        let _process = Daemon::on_port(&mut command, port, &folder.path().join("log")).await?;
        Ok(Self { port, _process, _folder: folder })
    }

    /// Writes each object to a numbered file in a new folder.
    pub async fn download_objects(&self, folder: &Path) -> Result<()> {
        std::fs::create_dir(folder)?;
        let mut command = python();
        command.args(["-c", DOWNLOAD, &self.port.to_string(), Self::BUCKET, Self::SECRET]).current_dir(folder);
        command.env_clear().env("AWS_EC2_METADATA_DISABLED", "true").env("HOME", folder);
        let output = tokio::task::spawn_blocking(move || command.output()).await??;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    }
}
