"""load.py - repeats a request or a system call at full speed, from many callers at once, for flood.py."""

import asyncio
import errno
import re
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from floods.calls import Caller
from floods.objects import Team

THREADS = 32


async def repeat_request(port: int, text: bytes, end: float, answers: Counter[str]) -> None:
    """An answer without a length, such as the stream of events, is read to the end of the flood."""
    while time.monotonic() < end:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        try:
            while time.monotonic() < end:
                writer.write(text)
                head = await reader.readuntil(b"\r\n\r\n")
                answers[head.split()[1].decode()] += 1
                length = re.search(rb"content-length: *(\d+)", head, re.IGNORECASE)
                left = int(length[1]) if length else 1 << 62
                while left > 0 and (part := await reader.read(min(left, 1 << 20))):
                    left -= len(part)
        except (ConnectionError, asyncio.IncompleteReadError):
            pass  # the node closes a connection after some refusals
        finally:
            writer.close()


def flood_of_requests(port: int, text: bytes, callers: int, seconds: float) -> Counter[str]:
    """Returns how often each status came. Callers that still wait at the end go away."""
    answers: Counter[str] = Counter()

    async def flood() -> None:
        end = time.monotonic() + seconds
        tasks = [asyncio.create_task(repeat_request(port, text, end, answers)) for _ in range(callers)]
        await asyncio.wait(tasks, timeout=seconds)

    asyncio.run(flood())
    return answers


def flood_of_calls(team: Team, call: Callable[[Caller], None], seconds: float) -> Counter[str]:
    """Returns how often each error came, or "ok"."""
    end = time.monotonic() + seconds

    def repeat(number: int) -> Counter[str]:
        caller, results = Caller(team, number), Counter[str]()
        while time.monotonic() < end:
            try:
                call(caller)
                results["ok"] += 1
            except OSError as error:
                results[errno.errorcode[error.errno or errno.EIO]] += 1
        return results

    with ThreadPoolExecutor(THREADS) as pool:
        return sum(pool.map(repeat, range(THREADS)), Counter[str]())
