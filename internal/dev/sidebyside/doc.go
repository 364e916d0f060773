// Package sidebyside has the benchmarks that compare this build with an earlier one, the baseline. They run both as
// whole processes, one after the other, and need root and an idle host.
//
//	make bench BENCH='FixedCost|TestbedCPU'
//
// They read these environment variables:
//
//	BROWNOUT            binary to measure; default: a build of the working tree
//	BROWNOUT_BASELINE   binary to compare with; default: a build from the git history, cached in bin/
//	BROWNOUT_BENCH_FOR  duration of each load, such as 20s for a smoke test or 10m for steadier rates
//	BROWNOUT_BENCH_OUT  directory that keeps the runs and their output
package sidebyside
