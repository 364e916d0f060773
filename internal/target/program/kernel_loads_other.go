//go:build !linux

package program

func tryExec(string) (interpreters []string, executes bool) { return nil, false }
