package main

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// appendTimeout is shorter than the transport's timeout, so the leader learns that an append has failed.
const appendTimeout = 700 * time.Millisecond

// A timeoutLog gives up on an append while the disk hangs, like the store of docs/examples/raft-bugs.
type timeoutLog struct {
	raft.LogStore
	writing chan struct{} // holds a value during a write, which may outlast its caller
}

func newTimeoutLog(logs raft.LogStore) timeoutLog { return timeoutLog{logs, make(chan struct{}, 1)} }

func (l timeoutLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l timeoutLog) StoreLogs(entries []*raft.Log) error {
	timeout := time.After(appendTimeout)
	select {
	case l.writing <- struct{}{}:
	case <-timeout:
		return errors.New("an earlier append still waits")
	}

	stored := make(chan error, 1)
	go func() {
		defer func() { <-l.writing }()
		stored <- l.overwrite(entries)
	}()

	select {
	case err := <-stored:
		return err
	case <-timeout:
		return errors.New("append timed out")
	}
}

// overwrite appends entries. It first deletes what an append has stored in their place after it timed out.
func (l timeoutLog) overwrite(entries []*raft.Log) error {
	last, err := l.LastIndex()
	if err == nil && last >= entries[0].Index {
		err = l.LogStore.DeleteRange(entries[0].Index, last)
	}
	if err != nil {
		return err
	}
	return l.LogStore.StoreLogs(entries)
}

// DeleteRange waits for an append that has timed out, which would otherwise restore the entries.
func (l timeoutLog) DeleteRange(first, last uint64) error {
	l.writing <- struct{}{}
	defer func() { <-l.writing }()
	return l.LogStore.DeleteRange(first, last)
}
