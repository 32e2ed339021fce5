"""Prints the times of some schedules around every change of the clocks in zones with unusual rules.

test_cron.c compares its own times with them. This program does not search for the next time as
Skep does: it walks through UTC, and asks Python's zoneinfo what the clocks show.

Each line is "ZONE|EXPRESSION|FROM UNTIL TIME...", in seconds since 1970.
"""
from datetime import datetime, timedelta, timezone
from zoneinfo import ZoneInfo

DAY = 86400
STEP = 900  # all offsets and all times below are multiples of it

ZONES = [
    "Europe/Berlin", "America/New_York",
    "Australia/Lord_Howe",  # changes by half an hour
    "Antarctica/Troll",  # changes by two hours
    "Pacific/Apia",  # skipped 2011-12-30
    "Pacific/Chatham", "Asia/Kathmandu",  # offsets with 45 minutes
    "America/Santiago", "America/Havana",  # change at midnight
    "America/Nuuk", "Asia/Jerusalem", "Asia/Gaza",  # rules with hours below 0 or above 24
    "Europe/Dublin", "Africa/Casablanca",  # negative daylight saving
    "Asia/Pyongyang",  # changed its standard time
]
YEARS = [2011, 2018, 2027, 2040, 2100]  # the last two lie beyond most zones' tables
SCHEDULES = {
    "*/15 * * * *": lambda t: True,
    "30 * * * sun": lambda t: t.minute == 30 and t.weekday() == 6,
    "30 2 * * *": lambda t: (t.hour, t.minute) == (2, 30),
    "@daily": lambda t: (t.hour, t.minute) == (0, 0),
    "15,45 23,0-3 * * sat-sun": lambda t: t.minute in (15, 45) and t.hour in (23, 0, 1, 2, 3) and t.weekday() >= 5,
    "0 1-23/2 25-31 * mon": lambda t: t.minute == 0 and t.hour % 2 == 1 and (t.day >= 25 or t.weekday() == 0),
    "0 2 */2 mar-OCT 7": lambda t: (t.hour, t.minute, t.day % 2, t.weekday()) == (2, 0, 1, 6) and 3 <= t.month <= 10,
}


def days_of_interest(zone, year):
    first = int(datetime(year, 1, 1, tzinfo=timezone.utc).timestamp())
    yield first + 59 * DAY  # the end of February
    for day in range(first, first + 366 * DAY, DAY):
        if datetime.fromtimestamp(day, zone).utcoffset() != datetime.fromtimestamp(day + DAY, zone).utcoffset():
            yield day


def is_time(expression, before, now):
    """Tells whether the schedule runs when the clocks go from one reading to the next."""
    matches = SCHEDULES[expression]
    if expression.split()[1:2] == ["*"]:
        return matches(now)
    step = timedelta(seconds=STEP)
    return now.fold == 0 and any(matches(now - i * step) for i in range((now - before) // step))


def main():
    for name in ZONES:
        zone = ZoneInfo(name)
        for day in (day for year in YEARS for day in days_of_interest(zone, year)):
            start, end = day - DAY, day + 2 * DAY
            clocks = [(s, datetime.fromtimestamp(s, zone)) for s in range(start, end + 1, STEP)]
            for expression in SCHEDULES:
                times = [s for (_, before), (s, t) in zip(clocks, clocks[1:]) if is_time(expression, before, t)]
                print(f"{name}|{expression}|{start} {end}", *times)


main()
