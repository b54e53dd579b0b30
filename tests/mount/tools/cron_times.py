#!/usr/bin/env python3
"""cron_times.py - compares the times of `coordctl cron --check` with those of others.

usage: cron_times.py expressions | changes SEED

expressions  generated schedules, against croniter
changes      the days on which clocks change, in all zones, against a clock that ticks as that of cron(8) does
"""

import datetime
import json
import random
import subprocess
import sys
import tempfile
import zoneinfo

from croniter import CroniterBadDateError, croniter

UTC = datetime.timezone.utc
RANGES = [(0, 59), (0, 23), (1, 31), (1, 12), (0, 7)]
NAMES = {3: " jan feb mar apr may jun jul aug sep oct nov dec".split(" "), 4: "sun mon tue wed thu fri sat".split()}
DAY = 86400
# A minute and an hour, with their values.
TIMES = {
    "30 2": ([30], [2]), "0 0": ([0], [0]), "15 1": ([15], [1]), "0 3": ([0], [3]), "45 23": ([45], [23]),
    "0,30 0-3": ([0, 30], range(4)), "*/20 *": ([0, 20, 40], range(24)), "10 *": ([10], range(24)),
    "*/30 0-2": ([0, 30], range(3)),
}


def check(lines, after, count):
    """The times of each job."""
    with tempfile.NamedTemporaryFile("w") as crontab:
        print(*lines, sep="\n", file=crontab, flush=True)
        said = subprocess.check_output(
            ["coordctl", "--json", "cron", "--check", "--from", f"@{after}", "--count", str(count), crontab.name])
    return [json.loads(line)["times"] for line in said.splitlines()]


def draw_field(rand, index):
    """Returns its text, and its values."""
    low, high = RANGES[index]

    def word(value):
        names = NAMES.get(index, ())
        return rand.choice([str, str.upper])(names[value]) if value < len(names) and rand.random() < 0.4 else f"{value}"

    def part():
        first, last = sorted(rand.sample(range(low, high + 1), 2))
        step = rand.randint(2, 9)
        return rand.choice([(word(first), [first]), (f"{word(first)}-{word(last)}", range(first, last + 1)),
                            (f"{first}-{last}/{step}", range(first, last + 1, step))])

    step = rand.choice([1, 1, 1, 2, 3, 7])
    if rand.random() < 0.45:
        return "*" if step == 1 else f"*/{step}", range(low, high + 1, step)
    texts, values = zip(*(part() for _ in range(rand.choice([1, 1, 2, 3]))))
    return ",".join(texts), [value for some in values for value in some]


def by_croniter(fields, after, count):
    """croniter takes a field that has all values for "*", and only "*" itself for a day that does not count."""
    texts = [text for text, _ in fields]
    either = not texts[2].startswith("*") and not texts[4].startswith("*")
    if either and (len(set(fields[2][1])) == 31 or len({day % 7 for day in fields[4][1]}) == 7):
        texts[2] = texts[4] = "*"
    start = datetime.datetime.fromtimestamp(after, UTC)
    times = croniter(" ".join(texts), start, day_or=either, max_years_between_matches=41)
    found = [int(times.get_next()) for _ in range(count)]
    # From a day that February lacks, croniter jumps past the first days of March. So ask again from that month's eve.
    for year in range(start.year, datetime.datetime.fromtimestamp(found[-1], UTC).year + 1):
        eve = datetime.datetime(year, 3, 1, tzinfo=UTC) - datetime.timedelta(seconds=1)
        if eve > start:
            march = croniter(" ".join(texts), eve, day_or=either, max_years_between_matches=41)
            found += [int(march.get_next()) for _ in range(count)]
    return sorted(set(found))[:count]


def expressions(rand):
    after = rand.randrange(1_700_000_000, 2_100_000_000)
    drawn = [[draw_field(rand, index) for index in range(5)] for _ in range(400)]
    lines = [" ".join(text for text, _ in fields) + " true" for fields in drawn]
    compared = 0
    for fields, line, times in zip(drawn, lines, check(["CRON_TZ=UTC", *lines], after, 6), strict=True):
        try:
            wanted = by_croniter(fields, after, 6)
        except CroniterBadDateError:  # it gives up on a day that the months lack, also if the weekday is enough
            continue
        assert times == wanted, f"'{line}' after {after}: {times}, and croniter has {wanted}"
        compared += 1
    assert compared > 380
    words = "@yearly @annually @monthly @weekly @daily @midnight @hourly".split()
    for word, times in zip(words, check(["CRON_TZ=UTC", *(f"{word} true" for word in words)], after, 1), strict=True):
        assert times == [croniter(word, datetime.datetime.fromtimestamp(after, UTC)).get_next()], word
    assert check(["0 0 30 2 * true"], after, 1) == [[]]


def offset(zone, moment):
    return int(datetime.datetime.fromtimestamp(moment, zone).utcoffset().total_seconds())


def has_changes(zone, start):
    return len({offset(zone, start + week * 7 * DAY) for week in range(0, 53, 2)}) > 1


def by_ticks(walls, first, text):
    """cron(8) remembers the latest minute that it has served. `walls` has the minute of the clock for each tick."""
    minutes, hours = TIMES[text]
    is_fixed = not any(field.startswith("*") for field in text.split())
    allowed = {60 * hour + minute for hour in hours for minute in minutes}
    served, times = walls[0], []
    for tick, wall in enumerate(walls[1:], 1):
        is_correction = abs(wall - walls[tick - 1] - 1) >= 180
        due = range(served + 1, wall + 1) if is_fixed and not is_correction else [wall]
        served = wall if is_correction else max(served, wall)
        for minute in due:
            if minute % 1440 in allowed:
                times.append(first + 60 * tick)
    return sorted(set(times))


def changes(rand):
    """Samoa has left out a day, and Casey has changed by three hours. Other zones are tried once for each rule."""
    year = rand.choice([2022, 2027, 2031])
    days = {("Pacific/Apia", 1325203200), ("Antarctica/Casey", 1583539200)}
    seen = set()
    for name in rand.sample(sorted(zoneinfo.available_timezones()), len(zoneinfo.available_timezones())):
        zone, start = zoneinfo.ZoneInfo(name), int(datetime.datetime(year, 1, 1, tzinfo=UTC).timestamp())
        for day in range(start, start + 365 * DAY, DAY) if has_changes(zone, start) else ():
            change = (day, offset(zone, day), offset(zone, day + DAY))
            if change[1] != change[2] and change not in seen:
                seen.add(change)
                days.add((name, day))
    assert len(days) > 40
    for name, day in sorted(days):
        zone, first = zoneinfo.ZoneInfo(name), day - DAY // 2
        walls = [(moment + offset(zone, moment)) // 60 for moment in range(first, first + 2 * DAY, 60)]
        found = check([f"CRON_TZ={name}", *(f"{text} * * * true" for text in TIMES)], first, 150)
        for text, times in zip(TIMES, found, strict=True):
            times, wanted = [time for time in times if time < first + 2 * DAY], by_ticks(walls, first, text)
            assert times == wanted, f"'{text}' in {name} after {first}: {set(times) ^ set(wanted)} differ"


globals()[sys.argv[1]](random.Random(sys.argv[2]))
