# The encoded messages in the tests of the release are still in those of this checkout.
git -C "$new" ls-files -z '*/testdata/*.txt' | env -C "$new" xargs -0 awk 1 | sort -u >encoded

# is_tested FILE
is_tested() { expect "$(grep -v '^#' "$old/$1" | sort -u | comm -23 - encoded)" ''; }

for file in {mtls,port,relay}/testdata/frames.txt topic/testdata/records.txt gossip/internal/wire/testdata/golden.txt \
	cluster/internal/invite/testdata/vectors.txt control/internal/files/testdata/upload.txt; do
	check "$file" is_tested "$file"
done
