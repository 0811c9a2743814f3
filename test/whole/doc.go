// Package whole tests complete nodes with generated workloads and faults. The tests are not in package cluster,
// because go mod tidy would then download gRPC for every program that imports it.
package whole
