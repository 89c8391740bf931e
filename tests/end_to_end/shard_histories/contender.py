"""Takes the lock again and again, and logs its number while it holds it. Arguments: ADDRESS TTL."""

import os
import sys
import time

from quorate import Cluster, QuorateError

cluster = Cluster(sys.argv[1])
log = os.open("holders.log", os.O_WRONLY | os.O_APPEND | os.O_CREAT)
while True:
    try:
        with cluster.lock("door", ttl=float(sys.argv[2])) as lock:
            for _ in range(10):
                os.write(log, f"{lock.number}\n".encode())
                time.sleep(0.03)
    except QuorateError as error:
        print(error, flush=True)
