package main

import (
	"cmp"
	"fmt"

	"golang.org/x/sys/unix"
)

// A node prints what it applies and answers to stdout, which no fault touches. That record is the benchmark's ground
// truth; ../record.go reads it. A request is named by the ID that it got on its first node.

// hostTime asks the kernel directly, so that faults on a node's clock leave the times of all nodes comparable.
func hostTime() int64 {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_TAI, &now) // The clock exists since Linux 3.10.
	return now.Nano()
}

func recordApplied(index uint64, c command, stateHash uint64) {
	fmt.Println("applied", c.Request, c.Key, index, stateHash)
}

func recordAcknowledged(c command) { fmt.Println("acknowledged", c.Request, c.Key, hostTime(), 0) }

func recordRefused(c command) { fmt.Println("refused", c.Request, c.Key, hostTime(), 0) }

// recordRead records which write a read has returned. That is the zero command for a key without a value.
func recordRead(key string, found command, began int64) {
	fmt.Println("read", cmp.Or(found.Request, "none"), key, began, 0)
}

// recordStuck records that a part of the library no longer makes progress.
func recordStuck(part string) { fmt.Println("stuck", "none", part, hostTime(), 0) }
