package nodelog

import (
	"bufio"
	"bytes"
	"errors"
	"io/fs"
	"strings"
)

// A Race is a report of Go's race detector.
type Race struct {
	File string // the log file, relative to the log's file system
	Line int    // the line on which the report starts, from 1
	// Accesses describes the conflicting accesses, the later one first, as in "write in main.put (/src/kv.go:12)". The
	// second is missing if the process was killed while it wrote the report.
	Accesses []string
}

const (
	raceHeader    = "WARNING: DATA RACE"
	raceSeparator = "=================="
	// maxRaceBytes is how far after its header a report's accesses may be.
	maxRaceBytes = 256 << 10
)

// The detector writes a report in pieces, so the program's own output can follow the header or the word "by", and can
// appear between two frames.
var (
	raceAccessPattern   = lazyRegexp(`(?m)^(Read|Write|Previous read|Previous write) at 0x[0-9a-f]+ by `)
	raceFramePattern    = lazyRegexp(`(?m)^  (\S.*)\(\)\r?\n      (.+:\d+) \+0x`)
	raceStackEndPattern = lazyRegexp(`(?m)^(Goroutine \d+ \(|` + raceSeparator + `)`)
)

// FirstRace returns the first data race that the node reported. It reads the whole log, in constant memory.
func (l Log) FirstRace() (Race, bool) {
	for _, name := range l.Files() {
		if race, ok := findRace(l.FS, name); ok {
			return race, true
		}
	}
	return Race{}, false
}

func findRace(fsys fs.FS, name string) (Race, bool) {
	f, err := fsys.Open(name)
	if err != nil {
		return Race{}, false // the run was copied without its logs
	}
	defer f.Close()

	race := Race{File: name}
	var report []byte // the text from the latest header on; empty outside a report
	in := bufio.NewReaderSize(f, maxScannedBytes)
	for number := 1; err == nil; number++ {
		var line []byte
		line, err = in.ReadSlice('\n')
		isHeader := bytes.HasPrefix(line, []byte(raceHeader))
		if isHeader || len(report) > maxRaceBytes {
			race.Accesses = parseAccesses(report)
			if race.Accesses != nil {
				return race, true
			}
			report = report[:0]
			race.Line = number
		}
		if isHeader || len(report) > 0 {
			report = append(report, line...)
		}

		for errors.Is(err, bufio.ErrBufferFull) {
			_, err = in.ReadSlice('\n')
		}
	}
	race.Accesses = parseAccesses(report)
	return race, race.Accesses != nil
}

// parseAccesses returns the accesses in the text that follows a header, or nil if that text is no report.
func parseAccesses(report []byte) (accesses []string) {
	if !bytes.Contains(report, []byte(" at 0x")) { // much faster than the pattern
		return nil
	}

	text := string(report)
	stacks := raceAccessPattern().Split(text, 3)[1:]
	for i, match := range raceAccessPattern().FindAllStringSubmatch(text, 2) {
		stack := raceStackEndPattern().Split(stacks[i], 2)[0]
		accesses = append(accesses, truncateLine(strings.ToLower(match[1])+" in "+accessLocation(stack)))
	}
	return accesses
}

// accessLocation returns the innermost frame of a stack that is outside Go's runtime.
func accessLocation(stack string) string {
	location := "an unknown function"
	for _, frame := range raceFramePattern().FindAllStringSubmatch(stack, -1) {
		function, position := frame[1], frame[2]
		location = function + " (" + position + ")"
		if !strings.HasPrefix(function, "runtime.") && !strings.HasPrefix(function, "internal/") {
			break
		}
	}
	return location
}

// endsWithRace reports whether the last output on stderr is a report, as after an exit by GORACE=halt_on_error=1.
func endsWithRace(lines []logLine) bool {
	var hasHeader bool
	var last string
	for _, line := range lines {
		if line.file == logFileNames[0] {
			hasHeader = hasHeader || line.text == raceHeader
			last = line.text
		}
	}
	return hasHeader && last == raceSeparator
}
