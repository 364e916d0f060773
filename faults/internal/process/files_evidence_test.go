package process

import (
	"testing"
)

func TestNoProcessMayExceedTheFileLimit(t *testing.T) {
	limits := func(hard ...int64) fileLimitSamples { return fileLimitSamples{"n1", 64, hard} }
	checkFault(t, judgeFileLimit, nil, []row[fileLimitSamples]{
		{"at the limit", limits(32, 64), yes("").with(values{"files": int64(64), "processes": 2})},
		{"above the limit", limits(64, 65), no("at most 65 open files (limit 64)")},
	})
	if _, _, err := judgeFileLimit(limits(), nil); err == nil {
		t.Error("a node without a process got a verdict")
	}

	for _, tt := range []struct {
		samples fileLimitSamples
		want    string
	}{
		{limits(), ""},
		{limits(64), ""},
		{limits(64, 65), "a process of n1 may open 65 files, not 64"},
	} {
		if got := tt.samples.describeExcess(); got != tt.want {
			t.Errorf("limits %v: %q, want %q", tt.samples.HardLimits, got, tt.want)
		}
	}
}
