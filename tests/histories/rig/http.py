"""Requests to the socket of a coordd, or to a port."""

import http.client
import json
import socket


class HttpError(OSError):
    """An answer that the caller does not expect, or none."""


def exchange(family, address, path, body, seconds, headers):
    connection = http.client.HTTPConnection("localhost")
    with socket.socket(family) as connection.sock:
        connection.sock.settimeout(seconds)
        connection.sock.connect(address)
        try:
            if body is None:
                connection.request("GET", path, None, headers)
            else:
                connection.request("POST", path, json.dumps(body).encode(), headers)
            answer = connection.getresponse()
            if answer.getheader("Content-Type") == "text/html":
                raise HttpError(f"{answer.status} of the proxy")
            return answer.status, answer.read().decode() if path == "/metrics" else json.loads(answer.read())
        except http.client.HTTPException as error:
            raise HttpError(repr(error)) from error


def request(path_of_socket, path, body=None, seconds=30):
    """Returns the status and the decoded answer."""
    return exchange(socket.AF_UNIX, str(path_of_socket), path, body, seconds, {})


def request_to_port(address, path, body, seconds, headers):
    return exchange(socket.AF_INET, address, path, body, seconds, headers)
