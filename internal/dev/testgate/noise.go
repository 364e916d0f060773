package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

const (
	// maxNoiseCPUs is how many CPUs other processes and the hypervisor may use on a quiet host.
	maxNoiseCPUs = 0.15
	// quietTimeout is how long the host gets to become idle, for example by finishing the writeback of the last test.
	quietTimeout = 15 * time.Second
	// tick is the unit of CPU time in /proc.
	tick = 10 * time.Millisecond
)

// A realHost is a [noiseMeter] that reads /proc.
type realHost struct{}

func (realHost) awaitQuiet() error {
	deadline := time.Now().Add(quietTimeout)
	polls := time.Tick(time.Second)
	for {
		used, err := cpusUsedDuring(func() { <-polls })
		if err != nil || used.busy <= maxNoiseCPUs {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("after %v without a test, %.2f CPUs were busy or waited for a disk (limit %v)",
				quietTimeout, used.busy, maxNoiseCPUs)
		}
	}
}

func (h realHost) checkQuietDuring(work func()) error {
	used, err := cpusUsedDuring(work)
	if err != nil {
		return err
	}
	if used.others+used.steal > maxNoiseCPUs {
		return fmt.Errorf("other processes used %.2f CPUs, and the hypervisor took %.2f (limit %v)",
			used.others, used.steal, maxNoiseCPUs)
	}
	return h.awaitQuiet() // in a container, the processes outside it show only as a busy host
}

// A cpuUsage is CPU time, as ticks since boot or as a number of CPUs.
type cpuUsage struct {
	busy   float64 // all but idle time
	steal  float64
	others float64 // of the programs other than testgate
}

// cpusUsedDuring returns the average usage while work runs. work must wait for the processes that it starts.
func cpusUsedDuring(work func()) (cpuUsage, error) {
	began := time.Now()
	before, beforeErr := readTicks()
	work()
	after, afterErr := readTicks()

	elapsed := float64(time.Since(began)) / float64(tick)
	return cpuUsage{
		busy:   (after.busy - before.busy) / elapsed,
		steal:  (after.steal - before.steal) / elapsed,
		others: max(after.others-before.others, 0) / elapsed,
	}, cmp.Or(beforeErr, afterErr)
}

// readTicks reads the files that proc_stat(5) and proc_pid_stat(5) describe.
func readTicks() (ticks cpuUsage, err error) {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return ticks, err
	}
	var user, nice, system, idle, iowait, irq, softIRQ float64
	_, err = fmt.Sscan(string(stat), new(string), &user, &nice, &system, &idle, &iowait, &irq, &softIRQ, &ticks.steal)
	if err != nil {
		return ticks, fmt.Errorf("parse /proc/stat: %w", err)
	}
	ticks.busy = user + nice + system + iowait + irq + softIRQ + ticks.steal

	files, _ := filepath.Glob("/proc/[0-9]*/stat") // the pattern is valid
	for _, file := range files {
		if stat, err := os.ReadFile(file); err == nil { // otherwise the process has exited
			ticks.others += ticksOfOtherProgram(string(stat), os.Getpid())
		}
	}
	return ticks, nil
}

// ticksOfOtherProgram returns the CPU time of a process and its exited children, given the content of its stat file. It
// leaves out what the tests cause: the time of the process ownPID, of kernel threads, and of orphans.
func ticksOfOtherProgram(stat string, ownPID int) float64 {
	const kernelThreadFlag = 0x200000
	afterName := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
	field := func(number int) int {
		value, _ := strconv.Atoi(afterName[number-3])
		return value
	}
	pid, _, _ := strings.Cut(stat, " ")
	own, children := field(14)+field(15), field(16)+field(17)
	isZombie := afterName[0] == "Z" // such as a test's daemon, until init reaps it

	switch {
	case pid == strconv.Itoa(ownPID) || isZombie || field(9)&kernelThreadFlag != 0:
		return 0
	case pid == "1":
		return float64(own)
	}
	return float64(own + children)
}
