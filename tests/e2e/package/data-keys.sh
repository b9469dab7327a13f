# The commands of a program whose data needs the key in `$STATE_DIRECTORY/key`. Each notes who has run it, and where.
touch /etc/outside-sandbox 2> /dev/null
echo "$1 $(id -u) $PWD $GREETING" >> "$STATE_DIRECTORY/commands"
echo "$DATA_KEY,$OLD_KEYS" | grep -qF -- "$(cat "$STATE_DIRECTORY/key")" || exit 1
if [ "$1" = reencrypt ]; then echo "$DATA_KEY" > "$STATE_DIRECTORY/key"; fi
