// Package faultfs is slowfs, a FUSE file system that mirrors a directory and injects latency and errors. It serves one
// node's data directory, so that disk faults affect no other node.
//
// An [Engine] decides from [Rules] what happens to each operation. It is pure: it reads no clock and no files, and its
// randomness is seeded. The server reads the kernel's requests (connection_linux.go), has go-fuse decode them, asks the
// engine, waits, performs the operation on the backing files (fs_linux.go, file_linux.go) and counts it ([Stats]).
// Data, durability and errors are those of the backing file system: fsync and fdatasync are passed on, also for
// directories, except with [Options.Lean].
//
// Operations that overlap on a local file system wait at the same time: fsyncs (fsync_linux.go), and direct and
// asynchronous I/O (direct_linux.go). Buffered and appending writes of one file wait in turn, under the kernel's lock.
//
// The wait precedes the operation, so an fsync interrupted by kill -9 has not happened. A wait continues when the rules
// change, as on a slow disk, unless they set [Rules.Release]. It ends at once if its caller is killed.
//
// Besides the store under test, brownout's own probes use the mount, to verify that a fault is in effect. The names of
// their files begin with [ProbeFilePrefix].
//
// A [Watcher] counts the node's calls by kind, and can block the call that a [Trigger] selects (watch.go).
//
// After [Server.Arm], the server also records unsynced changes, to simulate a power loss (journal_linux.go).
//
// The server must not run in a process that uses files below the mount point. If it dies, callers get ENOTCONN
// ("transport endpoint is not connected"), which is a failure of the testbed and never a finding.
//
// Limits: extended attributes, and advisory locks between mounts, are not passed on (the kernel handles locks within
// the mount). O_DIRECT bypasses the mount's page cache, but not the backing file system's. Reads from the page cache
// are not delayed, as on a real slow disk.
package faultfs
