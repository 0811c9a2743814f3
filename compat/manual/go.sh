# The Go programs of the release's manual: examples/, the Example functions, and the tests that contain a page's code.
enter_examples

# The one Example function that is inside its package, in relay, is left out: a program could not contain it.
roots=':Example|:TestTraffic_SettingInTheManual|:TestSends_InBatches|^(example\w*|readme|webpage)_test.go:'

# is_current PACKAGE succeeds if this checkout has the same Example functions, which go test then runs anyway. Other
# tests can read a page that has changed.
is_current() {
	local of
	for of in old new; do extract "$(checkout $of)/$1" "$work/$of/${1//\//-}" "${1##*/}_test" "$roots"; done
	diff -r "$work"/{old,new}/"${1//\//-}"
	exits 1 grep -r '^func Test' "$work/old/${1//\//-}"
}

for package in $(env -C "$work/release" grep -rl --include='*_test.go' '^func Example' | sed 's,/[^/]*$,,' | grep -vx examples | sort -u); do
	attempt is_current "$package" >/dev/null 2>&1
	if [ "$status" = 0 ]; then
		ok "the examples of $package are among the tests of this checkout"
	else
		extract "$work/release/$package" "$package" "${package##*/}_test" "$roots"
	fi
done
go_tests -p 2 ./...
