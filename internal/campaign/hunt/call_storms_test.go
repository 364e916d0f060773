package hunt

import (
	"fmt"
	"strings"
	"testing"
)

func TestSummaryCountsTheRunsThatMayHideARetryStorm(t *testing.T) {
	shard := &CallCoverage{Learned: true, UnclearStormRuns: 1}
	if rows := fmt.Sprint(Report{Calls: shard.plus(shard)}.callRows()); !strings.Contains(rows, "not checked in 2 runs") {
		t.Error(rows)
	}
}
