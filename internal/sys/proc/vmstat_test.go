package proc

import "testing"

func TestParseVMStat(t *testing.T) {
	got, err := ParseVMStat([]byte("nr_writeback 3\nnr_writeback_temp 9\npgpgout 70\n"))
	if want := (VMStat{WrittenKiB: 70, WritebackPages: 3}); got != want || err != nil {
		t.Errorf("= %+v, %v; want %+v", got, err, want)
	}
}

func FuzzParseVMStat(f *testing.F) {
	f.Add([]byte("nr_writeback 3\npgpgout x\n"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, err := ParseVMStat(b); err != nil && s != (VMStat{}) {
			t.Fatalf("%q: %+v despite %v", b, s, err)
		}
	})
}
