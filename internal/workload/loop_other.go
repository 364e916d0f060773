//go:build !linux

package workload

func newDriver(l *load) driver { return goroutineDriver{l} }
