package main

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestJudge(t *testing.T) {
	fails := func(stolen float64, tests ...string) (s summary) {
		for _, test := range tests {
			s.failures = append(s.failures, failure{"p", test, stolen})
		}
		s.failed, s.passed = len(tests), 1
		return s
	}
	good, skips := summary{passed: 1}, summary{passed: 1, skipped: 1}
	many := []string{"TestA", "TestB", "TestC", "TestD", "TestE", "TestF"}
	hopeless := []summary{fails(50, many...)}
	for _, test := range many {
		hopeless = append(hopeless, fails(50, test), fails(50, test), fails(50, test))
	}
	for _, tt := range []struct {
		name string
		runs []summary // all tests', then those of what is tried again
		want int
		says string
	}{
		{"all well", []summary{good}, exitPassed, ""},
		{"no test at all", []summary{{skipped: 3}}, exitFailed, ""},
		{"a crash", []summary{{crashed: true}}, exitFailed, ""},
		{"a crash beside a failure on a busy host", []summary{{crashed: true, failures: fails(50, "TestA").failures}}, exitFailed, ""},
		{"a failure that comes again", []summary{fails(0, "TestA"), fails(0, "TestA")}, exitFailed, ""},
		{"an accident", []summary{fails(0, "TestA"), good}, exitPassed, "FLAKY"},
		{"an accident that is skipped then", []summary{fails(0, "TestA"), skips}, exitFailed, ""},
		{"an accident that is not found again", []summary{fails(0, "TestA"), {}}, exitFailed, ""},
		{"a crash when tried again", []summary{fails(0, "TestA"), {crashed: true}}, exitFailed, ""},
		{"many failures", []summary{fails(0, many...)}, exitFailed, ""},
		{"many on a busy host", []summary{fails(50, many...), good, good, fails(50, "TestC"), good, good, good, good}, exitPassed, "FLAKY"},
		{"one that comes again once the host is calm", []summary{fails(50, "TestA"), fails(2, "TestA"), fails(2, "TestA")}, exitFailed, ""},
		{"a host that is always busy", []summary{fails(50, "TestA"), fails(50, "TestA"), fails(20, "TestA"), fails(30, "TestA")}, exitPassed, "NOT JUDGED"},
		{"a host that judges nothing", hopeless, exitNotJudged, "NOT JUDGED"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var out strings.Builder
			runs := tt.runs
			got := judge(&out, func(_ io.Writer, args ...[]string) (summary, error) {
				if len(runs) == 0 {
					return summary{}, fmt.Errorf("one run too many, of %v", args)
				}
				r := runs[0]
				runs = runs[1:]
				return r, nil
			}, false, []string{"./..."})
			if got != tt.want || len(runs) > 0 || !strings.Contains(out.String(), tt.says) {
				t.Errorf("exit code %v, want %v; %d runs left; says\n%s, want %q", got, tt.want, len(runs), out.String(), tt.says)
			}
		})
	}
}

func TestARequiredTestHasToPassOnce(t *testing.T) {
	for _, tt := range []struct {
		name       string
		quietAfter time.Duration
		want       int
	}{
		{"the host gets quiet", patience / 2, exitPassed},
		{"the host stays busy", 2 * patience, exitNotJudged},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				run := func(io.Writer, ...[]string) (summary, error) {
					if time.Sleep(time.Minute); time.Since(began) > tt.quietAfter {
						return summary{passed: 1}, nil
					}
					return summary{failed: 1, failures: []failure{{"p", "TestA", 50}}}, nil
				}
				if got := judge(io.Discard, run, true, []string{"./..."}); got != tt.want {
					t.Errorf("exit code %d, want %d", got, tt.want)
				}
			})
		})
	}
}
