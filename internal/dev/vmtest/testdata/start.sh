#!/usr/bin/sh
# As in most images, a script runs first and executes the server.
exec redis-server --protected-mode no --appendonly yes --appendfsync always --dir /data
