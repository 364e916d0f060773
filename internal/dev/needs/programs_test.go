package needs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestOnlyTestsNamedExternalMayNeedThirdPartyPrograms(t *testing.T) {
	t.Setenv("BROWNOUT_REQUIRE", "")
	for _, tt := range []struct{ test, program, want string }{
		{"TestRestart", "go", "ran"},
		{"TestRestart", "no-such-store", "failed"},
		{"TestRestart/External", "no-such-store", "failed"},
		{"TestExternalRestart/leader", "no-such-store", "skipped"},
		{"BenchmarkRestart", "no-such-store", "skipped"},
	} {
		got := runAndRecordOutcome(t, func(tb testing.TB) { Host(renamedTB{tb, tt.test}, Program(tt.program)) })
		if got != tt.want {
			t.Errorf("%s needs %s: the test %s, want %s", tt.test, tt.program, got, tt.want)
		}
	}
}

// A renamedTB is a testing.TB whose Name method returns the given name.
type renamedTB struct {
	testing.TB
	name string
}

func (r renamedTB) Name() string { return r.name }

func TestProgramVersionCheckReportsAVersionThatIsTooOld(t *testing.T) {
	for _, tt := range []struct{ prints, minVersion, want string }{
		{"Redis server v=7.0.15 sha=00000000:0", "7", ""},
		{"v20.20.2", "20", ""},
		{"/opt/db-5.5/bin/mariadbd  Ver 10.11.19-MariaDB", "10.11", ""},
		{"Python 3.9.2", "3.10", "is version 3.9.2, and the test needs 3.10 or later"},
		{"etcd Version: 3.4.23", "3.5", "is version 3.4.23"},
		{"usage: store", "1", "printed no version"},
	} {
		program := filepath.Join(t.TempDir(), "store")
		if err := os.WriteFile(program, []byte("#!/bin/sh\necho '"+tt.prints+"'\n"), 0o755); err != nil {
			t.Fatal(err)
		}
		got := ProgramVersion(program, tt.minVersion).Check()
		if (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%q, at least %s: missing %q, want %q", tt.prints, tt.minVersion, got, tt.want)
		}
	}
}
