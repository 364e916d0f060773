package main

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"math"
	"regexp"
	"strings"
)

// The ground truth is what the nodes print about the writes that they apply and the answers that they give. It uses
// none of brownout's checks. service/record_linux.go has the lines.

// A harm is what a bug has done in a run, or "" for nothing.
type harm string

const (
	diverged     harm = "replicas diverged"
	appliedTwice harm = "write applied twice"
	refusedWrite harm = "refused write applied"
	staleRead    harm = "stale or lost value read"
	panicked     harm = "node panicked"
)

// A recordLine is one line of a node's record.
type recordLine struct {
	kind, request, key string
	at                 uint64 // the log index if kind is "applied", and otherwise the time
	stateHash          uint64
}

var panicLine = regexp.MustCompile(`(?m)^panic: `)

// findHarm returns the first kind of harm that the nodes' logs in a run's directory show.
func findHarm(runDir fs.FS) (harm, error) {
	stdout, err := readLogs(runDir, "stdout.log")
	if err != nil {
		return "", err
	}
	stderr, err := readLogs(runDir, "stderr.log")
	if err != nil {
		return "", err
	}

	lines := parseRecord(stdout)
	if len(lines) == 0 {
		return "", fmt.Errorf("no node has recorded a request: %w", fs.ErrNotExist)
	}

	found := cmp.Or(findWrongApply(lines), findStaleRead(lines), findStuckPart(lines))
	if found == "" && panicLine.Match(stderr) {
		return panicked, nil
	}
	return found, nil
}

func readLogs(runDir fs.FS, name string) ([]byte, error) {
	var logs [][]byte
	files, _ := fs.Glob(runDir, "nodes/*/"+name) // The pattern is valid.
	for _, file := range files {
		log, err := fs.ReadFile(runDir, file)
		if err != nil {
			return nil, err
		}
		logs = append(logs, log)
	}
	return bytes.Join(logs, nil), nil
}

func parseRecord(record []byte) (lines []recordLine) {
	for text := range strings.Lines(string(record)) {
		var l recordLine
		if _, err := fmt.Sscanln(text, &l.kind, &l.request, &l.key, &l.at, &l.stateHash); err == nil {
			lines = append(lines, l)
		}
	}
	return lines
}

// findWrongApply checks that each index has one request and one state, and each request at most one index.
func findWrongApply(lines []recordLine) (found harm) {
	byIndex := map[uint64]recordLine{}
	indexOf := map[string]uint64{}
	for _, l := range lines {
		if l.kind != "applied" {
			continue
		}
		if other, exists := byIndex[l.at]; exists && other != l {
			return diverged
		}
		if index, exists := indexOf[l.request]; exists && index != l.at {
			found = appliedTwice
		}
		byIndex[l.at] = l
		indexOf[l.request] = l.at
	}

	for _, l := range lines {
		if l.kind == "refused" && indexOf[l.request] != 0 {
			return refusedWrite
		}
	}
	return found
}

// findStaleRead checks that no read has returned a value from before a write that was acknowledged earlier. A write
// that no node has applied counts as later than all others.
func findStaleRead(lines []recordLine) harm {
	indexOf := map[string]uint64{}
	acknowledged := map[string][]recordLine{} // by key
	for _, l := range lines {
		switch l.kind {
		case "applied":
			indexOf[l.request] = l.at
		case "acknowledged":
			acknowledged[l.key] = append(acknowledged[l.key], l)
		}
	}

	for _, read := range lines {
		if read.kind != "read" {
			continue
		}
		for _, write := range acknowledged[read.key] {
			if write.at < read.at && indexOf[read.request] < cmp.Or(indexOf[write.request], math.MaxUint64) {
				return staleRead
			}
		}
	}
	return ""
}

// findStuckPart returns the first part of the library that a node has seen stuck.
func findStuckPart(lines []recordLine) harm {
	for _, l := range lines {
		if l.kind == "stuck" {
			return harm("stuck " + l.key)
		}
	}
	return ""
}
