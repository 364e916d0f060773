package main

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/spf13/cobra"
)

// startCPUBurner starts a process that uses the given share of one CPU outside brownout's cgroups, as any other program
// on the host would. The process exits when its stdin closes, which happens when stop is called or when this process
// dies.
func startCPUBurner(share float64) (stop func(), err error) {
	if share <= 0 {
		return func() {}, nil
	}
	cmd := exec.Command("/proc/self/exe", "busy", "--share", fmt.Sprint(share))
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	return sync.OnceFunc(func() { _, _ = stdin.Close(), cmd.Wait() }), cmd.Start()
}

// newCPUBurnerCommand returns the hidden command that [startCPUBurner] runs.
func newCPUBurnerCommand() *cobra.Command {
	const period = 20 * time.Millisecond
	cmd := &cobra.Command{Use: "busy", Hidden: true}
	share := cmd.Flags().Float64("share", 1, "share of each 20 ms to spend computing")
	cmd.Run = func(*cobra.Command, []string) {
		go func() {
			for now := range time.Tick(period) {
				for time.Since(now) < time.Duration(*share*float64(period)) {
				}
			}
		}()
		_, _ = io.Copy(io.Discard, os.Stdin)
	}
	return cmd
}
