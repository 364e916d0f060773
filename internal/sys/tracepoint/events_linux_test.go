package tracepoint

import (
	"errors"
	"testing"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/btf"

	"brownout/internal/dev/needs"
)

// If the BPF verifier rejects a program, brownout works without it and other tests skip. This test fails instead, so
// that the rejection is noticed.
func TestBPFVerifierAcceptsEveryProgram(t *testing.T) {
	needs.Host(t, needs.Root, needs.File("/sys/kernel/btf/vmlinux"))
	kernel, err := btf.LoadKernelSpec()
	if err != nil {
		t.Fatal(err)
	}
	for name, object := range map[string]func() (*ebpf.CollectionSpec, error){
		"ends": loadEnds, "events": loadEvents, "threads": loadThreads,
	} {
		t.Run(name, func(t *testing.T) {
			spec, err := object()
			if err != nil {
				t.Fatal(err)
			}
			for name, p := range spec.Programs {
				if _, err := kernel.AnyTypeByName("btf_trace_" + p.AttachTo); err != nil {
					t.Logf("this kernel has no tracepoint %s", p.AttachTo)
					delete(spec.Programs, name)
				}
			}
			if totals := spec.Maps["bo_totals"]; totals != nil {
				totals.MaxEntries = 1
			}
			a, err := loadAndAttach(
				func() (*ebpf.CollectionSpec, error) { return spec, nil },
				func(*ebpf.CollectionSpec) error { return nil })
			if rejected, ok := errors.AsType[*ebpf.VerifierError](err); ok {
				t.Fatalf("%v\n%-20v", err, rejected)
			}
			if err != nil {
				needs.Supported(t, asUnsupported(name, "5.18", err))
			}
			if err := a.close(); err != nil {
				t.Error(err)
			}
		})
	}
}
