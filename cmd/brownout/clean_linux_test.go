package main

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"testing"

	"brownout/internal/dev/needs"
	"brownout/internal/run"
	"brownout/internal/undo"
)

func TestLiveCleanCommandListsWhatAKilledRunLeft(t *testing.T) {
	t.Parallel()
	pid := killRunAndItsReaper(t)
	left := listLeftoversOfRun(t, pid)
	if !slices.ContainsFunc(left, func(r undo.Record) bool { return r.Kind == undo.KindCgroup }) {
		t.Errorf("clean --dry-run lists %+v, want the run's cgroup", left)
	}

	// Without --dry-run, the command would also remove the leftovers that other tests examine.
	for _, record := range left {
		if err := undo.Revert(record); err != nil {
			t.Error(err)
		}
	}
}

func TestExclusiveCleanCommandRemovesWhatAKilledRunLeft(t *testing.T) {
	before := listHostResources(t)
	pid := killRunAndItsReaper(t)
	checkOutput(t, t.TempDir(), "clean", "cgroup bo-", fmt.Sprintf("-%d-", pid))
	checkNothingIsLeft(t, before)
}

// killRunAndItsReaper kills a run, and the process that would clean up after it. It returns the run's pid.
func killRunAndItsReaper(t *testing.T) int {
	needs.Host(t, needs.Root)
	dir, file := writeScenario(t,
		"version: 1\nname: killed\ntarget: {nodes: 1}\ntimeline: {baseline: 5m}\n")
	cmd := newCLICommand(t.Context(), dir, "run", file, "--out", "r", "--no-stacks")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	awaitRunEvent(t, dir, run.NodeReady)

	reaper := findHelperPID(t, cmd.Process.Pid, "_reaper")
	stopErr := cmd.Process.Signal(syscall.SIGSTOP) // a running supervisor would replace its reaper
	if err := errors.Join(stopErr, syscall.Kill(reaper, syscall.SIGKILL), cmd.Process.Kill()); err != nil {
		t.Fatal(err)
	}
	_ = cmd.Wait()
	return cmd.Process.Pid
}

func listLeftoversOfRun(t *testing.T, pid int) []undo.Record {
	all, _ := runForJSON[[]undo.Record](t, t.TempDir(), "clean", "--dry-run")
	return slices.DeleteFunc(all, func(r undo.Record) bool {
		owner, _ := undo.ParseOwner(r.Run)
		return owner.PID != pid
	})
}
