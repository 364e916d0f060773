package faultfs

import (
	"context"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// handleCall performs a call, and blocks it before or afterwards if a [Trigger] selects it. Triggers see only the
// node's threads: the kernel gives no thread ID for callers outside the node's PID namespace, or when it writes back a
// shared mapping by itself.
func (s *Server) handleCall(ctx context.Context, call Call, f func(Decision) (int, syscall.Errno)) syscall.Errno {
	w := s.opt.Watcher
	caller, ok := fuse.FromContext(ctx)
	if w == nil || !call.Own || call.Name == "" || !ok || caller.Pid == 0 {
		return s.performCall(ctx, call, f)
	}
	selected, first := w.observe(call, caller.Pid)
	if first != nil {
		before := s.durableVersion()
		defer func() { w.setDurableVersions(first, before, s.durableVersion()) }()
	}
	for _, t := range selected {
		if !t.After {
			t.fireOnce(call)
		}
	}
	for _, t := range selected {
		if !t.After && !s.waitForTriggerRelease(caller, t) {
			return syscall.EINTR
		}
	}
	errno := s.performCall(ctx, call, f)
	for _, t := range selected {
		// The kernel splits an unaligned write into several requests. The write has taken effect only after the last
		// request.
		written := int(t.bytesWritten.Add(int64(call.Bytes)))
		if t.After && (call.Op != Write || errno != 0 || written >= currentWriteSize(int(caller.Pid))) {
			t.fireOnce(call)
			defer s.waitForTriggerRelease(caller, t)
		}
	}
	return errno
}

// durableVersion returns a number that changes whenever more of the node's changes would survive a power loss. It
// returns 0 without a journal.
func (s *Server) durableVersion() uint64 {
	if changes := s.durableEvents.Load(); changes != nil {
		return 1 + changes.Load()
	}
	return 0
}

// waitForTriggerRelease blocks until the trigger is released. It returns false if the caller was killed.
func (s *Server) waitForTriggerRelease(caller *fuse.Caller, t *armedTrigger) bool {
	w := waiter{server: s, ctx: interruptedContext(caller), release: t.release}
	return w.waitUntil(farFuture(), nil) == 0 && !callerKilled(w.ctx)
}

// interruptedContext returns an already canceled context for caller. A wait with this context polls for the caller's
// death, which is needed when no FUSE interrupt may arrive.
func interruptedContext(caller *fuse.Caller) context.Context {
	ctx, interrupt := context.WithCancel(fuse.NewContext(context.Background(), caller))
	interrupt()
	return ctx
}
