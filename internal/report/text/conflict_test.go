package text

import (
	"strings"
	"testing"

	hist "brownout/internal/history"
	"brownout/internal/run"
)

func TestStaleReadIsDatedByItsReply(t *testing.T) {
	const ms = int64(1e6)
	write := hist.Op{ID: 1, Kind: hist.Put, Key: "k", Value: new("v2"), Outcome: hist.OK, Return: 3000 * ms}

	for want, span := range map[string]run.Span{
		"at 4.66s, to a read sent at 3.79s": {Start: 3790 * ms, End: 4660 * ms},
		"no value at 3.85s":                 {Start: 3790 * ms, End: 3850 * ms},
		"no value 3ms later":                {Start: 3001 * ms, End: 3003 * ms},
	} {
		read := hist.Op{ID: 2, Kind: hist.Get, Key: "k", Outcome: hist.OK, Call: span.Start, Return: span.End}
		conflict := run.Conflict{Key: "k", Overtaken: &run.Overtaken{Op: read.ID, Write: write.ID}}
		conflict.Core = append(conflict.Core, hist.AppendJSON(nil, &write), hist.AppendJSON(nil, &read))

		if got := DescribeViolation(conflict); !strings.HasSuffix(got, want) {
			t.Errorf("the sentence is %q, want it to end with %q", got, want)
		}
	}
}
