# Writes through libpq. Arguments: CONNINFO CLIENTS PAUSE_MS. See ../clients.go.
import os
import sys
import threading
import time

import psycopg2


def write(client, conninfo, pause):
    conn = None
    while True:
        try:
            if conn is None:
                conn = psycopg2.connect(conninfo)
                conn.autocommit = True
            conn.cursor().execute("INSERT INTO written DEFAULT VALUES")
            result = "ok"
        except psycopg2.Error as error:
            result = "failed: " + " ".join(str(error).split())
            if conn is not None:
                conn.close()
            conn = None
        os.write(1, f"{client} {time.time_ns() // 1000000} {result}\n".encode())
        time.sleep(pause)


for number in range(int(sys.argv[2])):
    threading.Thread(target=write, args=(number, sys.argv[1], int(sys.argv[3]) / 1000)).start()
