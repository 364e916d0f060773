//go:build !linux

package console

func endWithCIStep() {}
