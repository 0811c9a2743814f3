# The release's pages name no command, flag or configuration key that has gone. That also covers the examples that need
# an installed system, a container or a web server.
copy_release release
cd release
pages=(README.md SECURITY.md deploy/README.md npm/README.md docs/*.md docs/reference/*.md)

# command_lines prints the arguments of each kith in a block of code or in backquotes, up to the first one of the shell.
command_lines() {
	awk '/^ *```/ { in_block = 1 - in_block; next }
		in_block * match($0, /(^|[&|$] |sudo )kith ([a-z]|--).*/) { print substr($0, RSTART) }
		in_block { next }
		{ for (i = split($0, part, "`") - 1; i > 1; i -= 2) if (part[i] ~ /^kith ([a-z]|--)/) print part[i] }' "${pages[@]}" |
		sed -E -e 's/^([&|$] |sudo )?kith //' -e 's/ +[#&|><].*|\$\(.*|;.*//' -e "s/'[^']*'|\"[^\"]*\"/text/g" | sort -u
}

# is_known VERSION LINE. With --help, a command only parses its arguments.
is_known() {
	local words
	read -ra words <<<"$2"
	attempt "$(binary "$1")" --help "${words[@]}" >/dev/null 2>"$work/parse.log"
	exits 1 grep -E 'unexpected argument|unknown flag' "$work/parse.log"
}

# unknown_lines VERSION FILE. Some lines are output, or have placeholders that no version accepts.
unknown_lines() {
	local line
	while read -r line; do
		attempt is_known "$1" "$line" >/dev/null 2>&1
		if [ "$status" != 0 ]; then echo "$line"; fi
	done <"$2"
}

command_lines >lines
unknown_lines new lines >unknown
check 'the pages have hundreds of command lines' test $(($(wc -l <lines) - $(wc -l <unknown))) -gt 200
check 'a wrong flag is noticed' exits 1 is_known new 'up --no-such-flag'
check 'each command line is still understood' expect "$(unknown_lines old unknown | comm -13 - unknown)" ''

keys() { "$(binary "$1")" config explain -o json | jq -r '.. | .key? | strings' | sort; }
check 'the release has configuration keys' test "$(keys old | wc -l)" -gt 50
check 'each key still exists' expect "$(comm -23 <(keys old) <(keys new))" ''
