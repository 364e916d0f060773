package main

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"
)

// A machine names the files of one virtual machine.
type machine struct {
	kernel     string
	rootImage  string // image of the system disk, which a run does not modify
	homeImage  string // image of the disk mounted at /home; see writeHomeImage
	consoleLog string // file that receives the kernel's log
	hasTwoCPUs bool
}

// cpuModel omits features that an emulator has to do in software: fast string instructions and five-level page tables.
const cpuModel = "max,-erms,-la57"

// icountOption derives the machine's clock from the instructions that it has executed, 2 ns for each, and skips idle
// time. A busy host then makes the machine take longer, but does not change what a test measures in it. QEMU 7 cannot
// start a second CPU on this clock. Two CPUs therefore run on the host's clock, and in one thread, or they can lock up.
const icountOption = "shift=1,sleep=off"

var kernelParameters = []string{
	"root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet systemd.show_status=error",
	// A panic, a reboot or a soft lockup makes QEMU exit.
	"panic=-1 reboot=t softlockup_panic=1",
	// These settings reduce the emulator's work.
	"mitigations=off init_on_alloc=0 transparent_hugepage=madvise cryptomgr.notests",
	"modprobe.blacklist=kvm_amd,ata_piix,ata_generic,aesni_intel,sha1_ssse3,sha256_ssse3,sha512_ssse3," +
		"ghash_clmulni_intel,crct10dif_pclmul,crc32_pclmul,evdev,button,serio_raw,qemu_fw_cfg,dax_pmem",
	// This mount would keep the module fuse loaded.
	"systemd.mask=sys-fs-fuse-connections.mount",
	// Disable timeouts, because the virtual clock races ahead while the machine waits for its system disk.
	"tsc=nowatchdog no_timer_check nvme_core.io_timeout=86400 nvme_core.admin_timeout=86400",
	"systemd.default_timeout_start_sec=infinity systemd.default_device_timeout_sec=infinity",
	"systemd.service_watchdogs=0 udev.event_timeout=86400",
}

// qemuArgs describes the machine to QEMU. The home disk is persistent memory, which completes each request at once, so
// its latency does not depend on the host.
func (m machine) qemuArgs() []string {
	cpus := []string{"-accel", "tcg", "-icount", icountOption, "-smp", "1"}
	if m.hasTwoCPUs {
		cpus = []string{"-accel", "tcg,thread=single", "-smp", "2"}
	}
	return append(cpus,
		// The machine type microvm is not used, because without KVM its clock is wrong or does not start.
		"-M", "pc,nvdimm=on", "-cpu", cpuModel,
		"-m", "2G,slots=1,maxmem=8G",
		"-nodefaults", "-no-user-config", "-display", "none", "-monitor", "none", "-no-reboot",
		"-kernel", m.kernel, "-append", strings.Join(kernelParameters, " "),
		"-drive", "if=none,id=root,format=raw,snapshot=on,file="+m.rootImage, "-device",
		"nvme,drive=root,serial=root",
		"-object", "memory-backend-file,id=home,share=on,size="+homeSize+",mem-path="+m.homeImage,
		"-device", "nvdimm,memdev=home",
		"-serial", "file:"+m.consoleLog, "-serial", "stdio",
	)
}

// run boots the machine, and converts the output of its second serial port to the events of `go test -json`.
func (m machine) run(ctx context.Context, out io.Writer) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	monitor := outputMonitor{watchdog: time.AfterFunc(silenceTimeout, func() {
		cancel(fmt.Errorf("printed nothing for %v", silenceTimeout))
	})}
	defer monitor.watchdog.Stop()
	cmd := exec.CommandContext(ctx, "qemu-system-x86_64", m.qemuArgs()...)
	cmd.Stderr = os.Stderr
	serial, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	ended, failed, parseErr := convertOutput(ctx, io.TeeReader(serial, &monitor), out)
	if parseErr != nil {
		cancel(parseErr)
	}
	err = cmd.Wait()
	switch {
	case parseErr != nil:
		return parseErr
	case monitor.bytes == 0:
		return fmt.Errorf("the machine never started (%v); its console:\n%s", err, lastLines(m.consoleLog))
	case context.Cause(ctx) != nil && !ended:
		return fmt.Errorf("the machine did not end in time (%v); its console:\n%s", context.Cause(ctx),
			lastLines(m.consoleLog))
	case !ended:
		return fmt.Errorf("the machine died (%v); its console:\n%s", err, lastLines(m.consoleLog))
	case len(failed) > 0:
		return fmt.Errorf("failed: %s", strings.Join(failed, ", "))
	}
	return nil
}

// silenceTimeout is how long the machine may print nothing before it is killed. This catches a lockup with interrupts
// disabled, which the guest's kernel cannot detect.
var silenceTimeout = 10 * time.Minute

// An outputMonitor counts the bytes written to it, and resets its watchdog timer on each write.
type outputMonitor struct {
	bytes    int
	watchdog *time.Timer
}

func (m *outputMonitor) Write(b []byte) (int, error) {
	m.bytes += len(b)
	m.watchdog.Reset(silenceTimeout)
	return len(b), nil
}

// These markers appear in the virtual machine's output, each on a line of its own. markBegin and markEnd enclose the
// output of one package's tests, and markAllDone follows the last package.
const (
	markBegin   = "\x01begin "
	markEnd     = "\x01end "
	markAllDone = "\x01over"
)

// convertOutput reads the guest's output until EOF, and writes it to out as the events of `go test -json`. It returns
// whether the output contained markAllDone, and the suites that failed.
func convertOutput(ctx context.Context, guestOutput io.Reader, out io.Writer) (ended bool, failed []string, err error) {
	in := bufio.NewReader(guestOutput)
	var (
		pkg       string
		conv      *exec.Cmd
		convInput io.WriteCloser
	)
	finish := func(ok bool) error {
		if conv == nil {
			return nil
		}
		if !ok {
			failed = append(failed, pkg)
			fmt.Fprint(convInput, "\n\x16FAIL\n") // a suite that crashed has not printed FAIL itself
		}
		err := errors.Join(convInput.Close(), conv.Wait())
		conv = nil
		return err
	}
	for {
		line, rerr := in.ReadString('\n')
		line = strings.ReplaceAll(line, "\r", "")
		switch {
		case strings.HasPrefix(line, markBegin):
			pkg = strings.TrimSpace(line[len(markBegin):])
			conv = exec.Command("go", "tool", "test2json", "-t", "-p", pkg)
			conv.Stdout = out
			conv.Stderr = os.Stderr
			if convInput, err = conv.StdinPipe(); err != nil {
				return false, failed, err
			}
			if err := conv.Start(); err != nil {
				return false, failed, fmt.Errorf("test2json: %w", err)
			}
		case strings.HasPrefix(line, markEnd):
			if err := finish(strings.TrimSpace(line[len(markEnd):]) == "ok"); err != nil {
				return false, failed, err
			}
		case strings.HasPrefix(line, markAllDone):
			ended = true
		case conv != nil:
			if _, err := io.WriteString(convInput, line); err != nil {
				return false, failed, err
			}
		}
		if rerr != nil {
			if conv != nil {
				fmt.Fprintf(convInput, "\nvmtest: the machine ended in the middle of %s (%v)\n", pkg,
					context.Cause(ctx))
				err := finish(false)
				return false, failed, err
			}
			return ended, failed, nil
		}
	}
}

// lastLines returns the last 40 lines of a file, for an error message.
func lastLines(path string) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	lines := bytes.Split(b, []byte("\n"))
	return string(bytes.Join(lines[max(0, len(lines)-40):], []byte("\n")))
}
