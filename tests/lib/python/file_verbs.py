"""file_verbs.py - calls on files, for the Python programs of mount tests."""
import concurrent.futures


def read(path):
    with open(path, "rb") as f:
        return f.read()


def write(path, data, mode="wb"):
    with open(path, mode) as f:
        f.write(data)


def refused(error, call, *args):
    try:
        call(*args)
    except OSError as e:
        assert e.errno == error, e
        return
    raise AssertionError(f"not refused: {call} {args}")


def in_a_thread(call, *args):
    with concurrent.futures.ThreadPoolExecutor() as pool:
        return pool.submit(call, *args).result()
