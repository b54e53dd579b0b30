"""Requests to the socket of a coordd."""

import http.client
import json
import socket


class HttpError(OSError):
    """An answer that the caller does not expect, or none."""


def request(path_of_socket, path, body=None, seconds=30):
    """Returns the status and the decoded answer."""
    connection = http.client.HTTPConnection("localhost")
    with socket.socket(socket.AF_UNIX) as connection.sock:
        connection.sock.settimeout(seconds)
        connection.sock.connect(str(path_of_socket))
        try:
            if body is None:
                connection.request("GET", path)
            else:
                connection.request("POST", path, json.dumps(body).encode())
            answer = connection.getresponse()
            return answer.status, json.loads(answer.read())
        except http.client.HTTPException as error:
            raise HttpError(repr(error)) from error
