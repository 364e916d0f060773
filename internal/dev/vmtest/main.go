// Command vmtest tests brownout on a typical user's host, emulated by QEMU: Debian with systemd, udev, AppArmor and
// only cgroup v2. It needs no KVM. .ci/vmtest calls it with the system image that image.sh has built.
//
// For each kernel, it writes brownout and the test binaries to the home directory of an ordinary user, boots the
// system, and prints what `go test -json` would have printed.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

type options struct {
	image   string
	kernels string
	keepDir string
	script  string
	timeout time.Duration
	twoCPUs bool
	selection
}

func main() {
	var opt options
	flag.StringVar(&opt.image, "image", "", "directory that image.sh has written")
	flag.StringVar(&opt.kernels, "kernels", "6.1,6.12", "kernel versions to boot")
	flag.StringVar(&opt.keepDir, "keep", "", "directory in which to keep the home disks and the kernels' logs")
	flag.StringVar(&opt.script, "script", "", "shell script to run in the machine, in place of the tests")
	flag.DurationVar(&opt.timeout, "within", time.Hour, "time limit of each machine")
	flag.StringVar(&opt.pkgFilter, "only", "", "part of the import paths of the packages to test")
	flag.StringVar(&opt.run, "run", "", "pattern of the tests to run, in place of each package's own")
	flag.BoolVar(&opt.fullRuns, "runs", true, "include whole runs of brownout, which take minutes")
	flag.BoolVar(&opt.quick, "quick", false, "the gate's subset: the first kernel, one whole run, and no tolerances")
	flag.BoolVar(&opt.twoCPUs, "two-cpus", false, "give the machines two CPUs, on which no tolerance holds")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := testKernels(ctx, opt)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "vmtest:", err)
		os.Exit(1)
	}
}

func testKernels(ctx context.Context, opt options) error {
	chosen := opt.suites()
	if len(chosen) == 0 {
		return fmt.Errorf("no package's import path contains %q", opt.pkgFilter)
	}
	work, err := os.MkdirTemp("", "bo-vmtest-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	if opt.keepDir == "" {
		opt.keepDir = work
	}
	if opt.script != "" {
		chosen = nil
	}
	tree := filepath.Join(work, "home")
	if err := errors.Join(os.MkdirAll(opt.keepDir, 0o755), fillHome(ctx, tree, chosen)); err != nil {
		return err
	}
	kernels := strings.Split(opt.kernels, ",")
	if opt.quick {
		kernels = kernels[:1]
	}
	var errs []error
	for _, kernel := range kernels {
		begin := time.Now()
		if err := testKernel(ctx, opt, kernel, tree, chosen); err != nil {
			errs = append(errs, fmt.Errorf("kernel %s: %w", kernel, err))
		}
		fmt.Fprintf(os.Stderr, "vmtest: kernel %s ran for %.0fs\n", kernel, time.Since(begin).Seconds())
	}

	if isFull := opt.selection == (selection{fullRuns: true}) && opt.script == ""; isFull && !opt.twoCPUs {
		opt.twoCPUs = true
		guest := chosen[0]
		guest.run = "^TestGuestPlacement"
		errs = append(errs, testKernel(ctx, opt, kernels[0], tree, []suite{guest}))
	}
	return errors.Join(errs...)
}

// testKernel boots one kernel with a fresh copy of tree at /home.
func testKernel(ctx context.Context, opt options, kernel, tree string, chosen []suite) error {
	m := machine{
		kernel:     filepath.Join(opt.image, "vmlinuz-"+kernel),
		rootImage:  filepath.Join(opt.image, "root.ext4"),
		homeImage:  filepath.Join(opt.keepDir, "home-"+kernel+".ext4"),
		consoleLog: filepath.Join(opt.keepDir, "console-"+kernel),
		hasTwoCPUs: opt.twoCPUs,
	}
	if _, err := os.Stat(m.kernel); err != nil {
		return err
	}
	script := testScript(kernel, chosen)
	if opt.script != "" {
		text, err := os.ReadFile(opt.script)
		if err != nil {
			return err
		}
		script = userScript(kernel, string(text))
	}
	if err := writeHomeImage(ctx, m.homeImage, tree, script); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, opt.timeout)
	defer cancel()
	return m.run(ctx, os.Stdout)
}
