#!/bin/sh
# `step.sh DIRECTORY NAME` is a command such as a drain or a reload. It follows the same files as daemon.py.
directory=$1 name=$2
echo "$name" >> "$directory/events"
if [ -e "$directory/gate-$name" ]; then echo "waits-at-$name" >> "$directory/events"; fi
left=2400
while [ -e "$directory/gate-$name" ] && [ $((left -= 1)) -gt 0 ]; do sleep 0.5; done
test ! -e "$directory/fails-$name"
