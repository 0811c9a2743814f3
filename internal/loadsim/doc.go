// Package loadsim has only tests. They run workloads in virtual time through packages shed and balance, and through
// the plain policy: first in, first out without shedding, and the least busy of all providers.
//
// The decisions are made by the real code. Handlers, bottlenecks and the network are models, so a workload with 128
// providers takes a fraction of a second. Packages port and cluster test the same decisions in whole nodes.
package loadsim

//	workload_test.go    what a workload consists of
//	generate_test.go    random workloads
//	compare_test.go     the comparison with the plain policy
//	harmless_test.go    workloads that must never be harmed
//	overload_test.go    the gains under overload
//	simulation_test.go  the clock, and the arrival of calls
//	caller_test.go      the choice of a provider
//	provider_test.go    a port and its handlers
//	bottleneck_test.go  what the handlers wait for
