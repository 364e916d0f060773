//go:build !linux

package kvserver

import "syscall"

func killWithParentAttr() *syscall.SysProcAttr { return nil }
