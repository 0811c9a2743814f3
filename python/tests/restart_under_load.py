"""Calls the guide's gateway while its node restarts five times: python3 restart_under_load.py PID

PID is that of the running kith up -c a.json. Only requests that are in progress when a node stops may fail."""

import http.client
import os
import signal
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

CALLERS = 8
failures: list[tuple[int, str]] = []  # with the number of their caller
successes = [0] * CALLERS
finished = threading.Event()


def call_repeatedly(caller: int) -> None:
    while not finished.is_set():
        connection = http.client.HTTPConnection("127.0.0.1", 8000, timeout=120)  # each may reach another worker
        connection.request(*(("POST", "/upper", "hello") if caller % 2 else ("GET", "/upper/hello")))
        answer = connection.getresponse()
        if (body := answer.read()) == b"HELLO":
            successes[caller] += 1
        else:
            failures.append((caller, f"{answer.status} {body.decode()}"))
        connection.close()


def await_successes() -> None:
    wanted, end = [count + 20 for count in successes], time.monotonic() + 120
    while any(count < want for count, want in zip(successes, wanted, strict=True)):
        if time.monotonic() > end:
            sys.exit(f"the requests do not succeed; the last failures are {failures[-5:]}")
        time.sleep(0.05)


def restart_five_times(pid: int) -> None:
    node = None
    await_successes()
    for number in signal.SIGTERM, signal.SIGKILL, signal.SIGTERM, signal.SIGKILL, signal.SIGTERM:
        os.kill(node.pid if node else pid, number)
        if node:
            node.wait()
        else:
            subprocess.run(["tail", f"--pid={pid}", "--sleep-interval=0.05", "-f", os.devnull], check=True)
        node = subprocess.Popen(["kith", "up", "-c", "a.json"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        await_successes()
        callers = [caller for caller, _ in failures]
        print(f"{number.name}: {sum(successes)} requests have succeeded, and {len(failures)} have failed: {sorted(text for _, text in failures)}")
        if len(set(callers)) < len(callers):
            sys.exit("a request has failed that began after the stop")  # each caller has one in progress
        failures.clear()


with ThreadPoolExecutor(CALLERS) as pool:
    loops = [pool.submit(call_repeatedly, caller) for caller in range(CALLERS)]
    try:
        restart_five_times(int(sys.argv[1]))
    finally:
        finished.set()
    for loop in loops:
        loop.result()
