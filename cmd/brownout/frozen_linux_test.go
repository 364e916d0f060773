package main

import (
	"os"
	"strings"
	"testing"

	"brownout/internal/dev/recordtest"
)

// A frozenCommand is a command line that reads a frozen directory, with its expected result.
type frozenCommand struct {
	line string
	code int
	want []string // parts of the output, in order; each run of white space counts as one space
}

// frozenCommands has the commands for each directory of the archive. A command may change its directory, so the first
// one shows the stored result.
var frozenCommands = map[string][]frozenCommand{
	"run": {
		{"show run", 0, []string{"FAIL small", "p50(put) 150ms during f1 (n=40)", "fsync +100ms", "disk on n1"}},
		{"report run", 0, []string{"run/report.html"}},
		{"diagnose run", 0, []string{"p99(put) 4.91ms → 306ms", "disk on n1"}},
		{"trace run", 0, []string{"fsync +101ms"}},
		{"export run --format csv --out tables/run", 0, []string{"394 rows", "4525 rows", "10452 rows", "43 rows"}},
		{"run ./run --dry-run", 0, []string{`"scenario": "small"`, "disk.delay", "process.kill"}},
		{"check run", 1, []string{"FAIL small", "p50(put) 150ms during f1 (n=40)", "fsync +100ms", "disk on n1"}},
	},
	"violation": {
		{"show violation", 0, []string{"VIOLATION single", "cas 32", "1 of 11 keys", "22 writes"}},
		{"report violation", 0, []string{"violation/report.html"}},
		{"check violation", 3, []string{"VIOLATION single", "cas 32", "1 of 11 keys", "22 writes"}},
	},
	"dropped-keys": { // has a keys.dropped event, and 14 deletes that nobody sent
		{"show dropped-keys", 0, []string{"cold-keys", "908 operations, 34 keys", "420 writes"}},
		{"report dropped-keys", 0, []string{"dropped-keys/report.html"}},
		{"check dropped-keys", 3, []string{"VIOLATION", "14 of 34 keys", "17 of 420"}},
	},
	"old-leader": { // has stale reads of a replaced leader outside its history
		{"show old-leader", 0, []string{"old-leader", "305 operations, 31 keys"}},
		{"report old-leader", 0, []string{"old-leader/report.html"}},
		{"check old-leader", 0, []string{"? linearizable 305 operations, 31 keys", "3 of 4 reads of an old leader"}},
	},
	"whatif": {
		{"show whatif", 0, []string{"50 % of p50(put)", "1.69ms"}},
		{"report whatif", 0, []string{"whatif/report.html"}},
	},
	"suite": {
		{"show suite", 0, []string{"PASS 2 runs: 2 pass"}},
		{"show merged", 0, []string{"PASS 2 runs: 2 pass"}},
		{"report suite", 0, []string{"suite/test.html"}},
		{"compare suite/single-1 suite/single-2", 0, []string{"61 operations, 13 keys", "61 operations, 13 keys"}},
	},
	"sweep": {
		{"show sweep", 0, []string{"between 5ms and 40ms", "6 of 6 trials valid", "5ms 2.54x", "40ms 24.9x"}},
		{"report sweep", 0, []string{"sweep/sweep.html"}},
		{"export sweep --format csv --out tables/sweep", 0, []string{"947 rows", "154 rows"}},
		{"merge sweep --out merges/sweep", 0, []string{"6 of 6 trials valid"}},
	},
	"profile": {
		{"show profile", 0, []string{"4 trials", "<50", "125–250", "870/s"}},
		{"report profile", 0, []string{"profile/profile.html"}},
		{"export profile --format csv --out tables/profile", 0, []string{"912 rows", "174 rows"}},
		{"merge profile --out merges/profile", 0, []string{"4 trials", "125–250"}},
	},
	"comparison": {
		{"show comparison", 0, []string{"INCONCLUSIVE", "regression", "1.461ms", "41.64ms", "+2750%"}},
		{"report comparison", 0, []string{"comparison/compare.html"}},
		{"compare comparison", 4, []string{"INCONCLUSIVE", "+2750%"}},
	},
	"hunt": { // has two failed recoveries
		{"show hunt", 0, []string{"FAIL 2 failures", "for 21.8s", "n1 went down at 14.846s", "2 plans on 2 clusters"}},
		{"report hunt", 0, []string{"hunt/hunt.html"}},
		{"merge hunt --out merges/hunt", 1, []string{"FAIL 2 failures"}},
		{"run hunt/stuck-1.yaml --dry-run", 0, []string{`"scenario": "stuck-1"`}},
		{"check hunt/failovers-1", 1, []string{"FAIL hunt", "for 21.8s", "280 attempted"}},
	},
	"hunt-unconfirmed": { // has a failure that waits for its reproduction
		{"show hunt-unconfirmed", 0, []string{"INCONCLUSIVE", "for 21.8s", "1 plan on 1 cluster"}},
		{"report hunt-unconfirmed", 0, []string{"hunt-unconfirmed/hunt.html"}},
	},
	"crashtest": {
		{"show crashtest", 0, []string{"PASS", "1 of 77 kinds of file operation", "1 of 211 crash points"}},
		{"report crashtest", 0, []string{"crashtest/crashtest.html"}},
		{"merge crashtest --out merges/crashtest", 0, []string{"PASS", "1 of 211 crash points"}},
	},
}

// The archive has directories as the commit in its name wrote them. It lacks their pages, charts and larger tables, the
// nodes' data, and the names of the host. Never renew it: it stands for the directories of users.
func TestDirectoriesOfAnEarlierVersionOpen(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.CopyFS(dir, recordtest.Read(t, "testdata/frozen/64746a9aa.tar.zst")); err != nil {
		t.Fatal(err)
	}

	for name, commands := range frozenCommands {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, command := range commands {
				command.check(t, dir)
			}
		})
	}
}

func (c frozenCommand) check(t *testing.T, dir string) {
	t.Helper()
	stdout, stderr, code := runBrownoutIn(t, dir, strings.Fields(c.line)...)
	if code != c.code {
		t.Errorf("%s: exit %d, want %d\n%s", c.line, code, c.code, stderr)
		return
	}
	checkContainsInOrder(t, strings.Join(strings.Fields(stdout), " "), c.want...)
}
