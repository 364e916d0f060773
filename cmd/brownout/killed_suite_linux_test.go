package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"brownout/internal/dev/needs"
)

// The suite runs as in a container: as root without sudo, in the workspace of the runner's user.
func TestLiveKilledSuiteKeepsItsVerdictsForTheRunnersUser(t *testing.T) {
	t.Parallel()
	needs.Host(t, needs.Root)
	const runnerUID = 1001
	const head = "version: 1\ntarget: {nodes: 1}\nworkload: {load: {rate: 100/s}, timeout: 30s}\n"
	dir := t.TempDir()
	for name, text := range map[string]string{
		"a.yaml":    head + "name: a\ntimeline: {baseline: 500ms}\nchecks: [exit 3]\n",
		"b.yaml":    head + "name: b\ntimeline: {baseline: 10m}\n",
		"other.xml": "<testsuites></testsuites>",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chown(dir, runnerUID, runnerUID); err != nil {
		t.Fatal(err)
	}

	cmd := newCLICommand(t.Context(), dir, "test", "a.yaml", "b.yaml", "--out", "out", "--junit", "other.xml")
	cmd.Env = append(cmd.Env, "SUDO_UID=")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // it is killed below
		close(ended)
	}()
	if !awaitFileContains(ended, filepath.Join(dir, "out/b-1/events.jsonl"), "baseline") {
		t.Fatal("b did not start")
	}
	// docker kill also ends the reaper, so the logs and results must be the user's already.
	for _, path := range listForeignOrHugeFiles(filepath.Join(dir, "out"), runnerUID) {
		isWrittenByNode := strings.Contains(path, "/n1/data") || strings.Contains(path, "/n1/notes")
		if isJournal := filepath.Base(path) == "cleanup.json"; !isWrittenByNode && !isJournal {
			t.Errorf("%s is not the user's while the cluster runs", path)
		}
	}
	_ = cmd.Process.Kill()
	<-ended

	for _, file := range []string{"other.xml", "out/junit.xml"} {
		xml, _ := os.ReadFile(filepath.Join(dir, file))
		checkContainsInOrder(t, string(xml), "<failure", `<error message="unfinished`)
	}
	for _, line := range []string{"show out", "merge out --out all"} {
		stdout, _, _ := runBrownoutIn(t, dir, strings.Fields(line)...)
		checkContainsInOrder(t, stdout, "FAIL", "1 fail, 1 unfinished")
	}

	// The reaper sets the owner of the killed run.
	poll := time.NewTicker(50 * time.Millisecond)
	defer poll.Stop()
	for deadline := time.Now().Add(time.Minute); ; <-poll.C {
		problems := listForeignOrHugeFiles(filepath.Join(dir, "out"), runnerUID)
		if problems == nil {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("not the user's, or still preallocated: %v", problems)
		}
	}
}

// listForeignOrHugeFiles returns the files below dir that do not belong to uid, or have the size of a log segment.
func listForeignOrHugeFiles(dir string, uid uint32) (paths []string) {
	_ = filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil || info.Sys().(*syscall.Stat_t).Uid != uid || info.Size() >= 64<<20 {
			paths = append(paths, path)
		}
		return nil
	})
	return paths
}
