# Writes through libpq. Arguments: CONNINFO CLIENTS PAUSE_MS TIMEOUT_MS. See ../clients.go.
import contextlib
import os
import socket
import sys
import threading
import time

import psycopg2

conninfo, clients = sys.argv[1], int(sys.argv[2])
pause, timeout = int(sys.argv[3]) / 1000, int(sys.argv[4]) / 1000
running = {}  # by client, the start and the socket of its statement
lock = threading.Lock()


def insert(client, conn):
    running[client] = time.monotonic(), conn.fileno()
    try:
        conn.cursor().execute("INSERT INTO written DEFAULT VALUES")
    finally:
        with lock:
            del running[client]


def give_up_late_statements():
    """libpq has no timeout for a statement, so this shuts its socket down."""
    while True:
        time.sleep(0.1)
        with lock:
            for began, fd in list(running.values()):
                if time.monotonic() - began > timeout:
                    with contextlib.suppress(OSError), socket.socket(fileno=os.dup(fd)) as late:
                        late.shutdown(socket.SHUT_RDWR)


def write(client):
    time.sleep(pause * client / clients)
    conn = None
    while True:
        try:
            if conn is None:
                conn = psycopg2.connect(conninfo, **({"connect_timeout": int(timeout)} if timeout else {}))
                conn.autocommit = True
            insert(client, conn)
            result = "ok"
        except psycopg2.Error as error:
            result = "failed: " + " ".join(str(error).split())
            if conn is not None:
                conn.close()
            conn = None
        os.write(1, f"{client} {time.time_ns() // 1000000} {result}\n".encode())
        time.sleep(pause)


for number in range(clients):
    threading.Thread(target=write, args=(number,)).start()
if timeout:
    give_up_late_statements()
