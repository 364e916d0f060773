package faults_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"brownout/faults"
)

// The node uses less memory than the helper process that provokes the OOM kill. The kernel must still kill the node.
func TestLiveOOMFaultKillsANodeThatUsesLittleMemory(t *testing.T) {
	t.Parallel()
	bench, n := startScriptNode(t, "sleep 600 & sleep 600 & wait")
	awaitProgram(t, n, "sleep")
	m := newMeterWithBaseline(t.Context(), t, bench, "memory.oom", siteN1, nil)
	heal := injectOnN1(t, bench, "memory.oom", "cgroup2 cgroup1", nil)
	awaitMeasureResult(t, m, nil, 50*time.Millisecond, measureResult.isVerified)
	heal()
}

func TestLiveUnsyncedAppendReadsAsZerosAfterPowerLoss(t *testing.T) {
	t.Parallel()
	bench, n := startScriptNode(t, "exec sleep 600")
	for _, tt := range []struct {
		kind, injected string
		params         faults.Dose
		data, zeros    int
	}{
		{"power.loss", "zeros", faults.Dose{"tail": "zeros"}, 1024, 1024},
		{"disk.torn", "zeros", faults.Dose{"tail": "zeros", "prefix": 50.0}, 1536, 512},
		{"power.loss", "cut", faults.Dose{"tail": "zeros"}, 1024, 0},
	} {
		supportedProvider(t, bench, tt.kind, "fuse")
		m := newMeterWithBaseline(t.Context(), t, bench, tt.kind, siteN1, tt.params)
		f, err := os.Create(filepath.Join(n.Data(), "log"))
		if err != nil {
			t.Fatal(err)
		}
		write := func() error {
			_, err := f.WriteString(strings.Repeat("x", 1024))
			return err
		}
		if err := errors.Join(write(), f.Sync(), write(), f.Close()); err != nil {
			t.Fatal(err)
		}
		injected := tt.params.Clone()
		injected["tail"] = tt.injected
		heal := injectOnN1(t, bench, tt.kind, "fuse", injected)
		r := awaitMeasureResult(t, m, tt.params, 100*time.Millisecond, measureResult.isConclusive)
		if refused := !r.Yes && strings.Contains(r.Why, "zeros (requested"); refused != (tt.zeros == 0) {
			t.Errorf("%+v: %s", tt, r.Why)
		}
		want := append(bytes.Repeat([]byte("x"), tt.data), make([]byte, tt.zeros)...)
		if got, err := os.ReadFile(f.Name()); !bytes.Equal(got, want) {
			t.Errorf("%+v: the file has %d bytes, %d of them zeros (%v)", tt, len(got),
				bytes.Count(got, []byte{0}), err)
		}
		heal()
	}
}
