"""nginx or HAProxy before the servers, with round robin and no health checks. No fault touches it or its links."""

import os
import shutil
import subprocess
import time
from pathlib import Path

from rig.http import HttpError, request_to_port
from rig.system import now, wait_until

PORT = 8081
PATIENCE_S = 15
TRY_S = 1  # a request beyond its own timeout may have met a node that hangs
# See etc/cluster/deps.sh.
SEARCH_PATH = f"{os.environ['PATH']}:/usr/sbin:{Path(__file__).resolve().parents[3] / 'build-servers'}"


def nginx(address, servers, work):
    upstream = "".join(f"server {server} max_fails=0;" for server in servers)
    paths = "".join(f"{use}_temp_path {work}/nginx;" for use in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    return ["-e", "stderr", "-c"], f"""
        daemon off; master_process off; pid {work}/nginx.pid; events {{}}
        http {{
            access_log off; {paths}
            upstream coordfs {{ {upstream} }}
            server {{ listen {address}; location / {{ proxy_pass http://coordfs; }} }}
        }}\n"""


def haproxy(address, servers, _):
    return ["-db", "-f"], f"""
        global
            maxconn 500
        listen coordfs
            mode http
            timeout connect 5s
            timeout client 50s
            timeout server 50s
            bind {address}
            balance roundrobin\n""" + "".join(f"server {server} {server}\n" for server in servers)


KINDS = {"nginx": nginx, "haproxy": haproxy}


def program_of(kind):
    return shutil.which(kind, path=SEARCH_PATH)


class Proxy:
    def __init__(self, cluster, host):
        self.cluster, self.address, self.token = cluster, (host, PORT), os.urandom(16).hex()
        self.token_file = cluster.private_file("http-token", " ".join(["work", self.token, *cluster.rules]))

    def coordctl(self, random):
        """The first words of a coordctl that asks the proxy, or that has the URLs of all servers."""
        servers = [m.address for m in random.sample(self.cluster.servers, len(self.cluster.servers))]
        urls = ",".join(f"http://{host}:{PORT}" for host in random.choice([servers, self.address[:1]]))
        file = Path(f"/dev/shm/token{os.getpid()}")  # callers run as different users
        file.touch(0o600)
        file.write_text(self.token)
        return [str(self.cluster.programs / "coordctl"), "--url", urls, "--token-file", str(file)]

    def options_of(self, server):
        return ["--http", f"{server.address}:{PORT}", "--http-token", self.token_file]

    def start(self):
        kind, work = self.cluster.mix.proxy, self.cluster.work
        options, text = KINDS[kind]("%s:%d" % self.address, [f"{m.address}:{PORT}" for m in self.cluster.servers], work)
        (work / "proxy.conf").write_text(text)
        with open(self.cluster.logs / "proxy.log", "w") as log:
            subprocess.Popen([program_of(kind), *options, work / "proxy.conf"], stdout=log, stderr=log)
        if not wait_until(lambda: self.try_once("/healthz", None, {})[0] == 200, 30):
            raise RuntimeError(f"{kind} does not start")

    def try_once(self, path, body, headers):
        """Returns the status and the answer. The status is None if no node has answered.

        A commit whose caller has left goes on until --timeo, and holds its values. Earlier repeats would pile up.
        """
        seconds = TRY_S + (self.cluster.mix.timeo if path == "/cache/commit" else (body or {}).get("timeout", 0))
        headers = {"Authorization": f"Bearer {self.token}", **headers}
        try:
            return request_to_port(self.address, path, body, seconds, headers)
        except OSError as error:
            return None, {"error": str(error)}

    def ask(self, call, path, refusals=(), headers={}, **body):
        """Repeats the request until a node has served it. Returns the answer, or None for one of the refusals.

        Notes in the call whether a try has failed, and so may take effect at any time, and until when the lease of the
        last answer is promised.
        """
        end = now() + PATIENCE_S
        while True:
            sent = now()
            status, answer = self.try_once(path, body, headers)
            if status not in (None, 503) or now() > end:
                break
            call.retried = True
            time.sleep(0.05)
        if status == 200 and "lease" in answer:
            call.promised = sent + answer["lease"]
        if status == 200:
            return answer
        if status in refusals or answer["error"] in refusals:
            return None
        raise HttpError(f"{status} {answer['error']}")
