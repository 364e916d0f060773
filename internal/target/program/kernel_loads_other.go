//go:build !linux

package program

func kernelLoads(string) (interpreters []string, executes bool) { return nil, false }
