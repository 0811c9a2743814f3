# check        formatting, vet and the short tests
# test         the tests that need only Go and loopback
# integration  the tests that need many processes, real waiting, root or other programs
# long         all tests with larger sizes, which takes about two hours
# fuzz         ten minutes for each parser
# bench        Kith compared with other systems
# cover        coverage by function
check:
	bash .ci/format.sh
	go vet ./...
	go test -short -vet=off ./...
test:
	go test ./...
integration:
	@test/integration.sh
long: export KITH_INTEGRATION=1
long:
	KITH_LONG=1 go test -timeout 150m ./...
	go test ./cluster -run RequestAll_OneRoundTrip -group 100
	go test -tags stepca -timeout 30m ./cert -run StepCA
fuzz:
	bash .ci/fuzz.sh 10m
bench:
	cd bench && go run ./cmd/bench
cover:
	KITH_INTEGRATION=1 go test -coverprofile=cover.out ./... && go tool cover -func=cover.out
.PHONY: check test integration long fuzz bench cover
