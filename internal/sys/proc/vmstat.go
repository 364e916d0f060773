package proc

import "fmt"

// VMStat holds the host's counters of disk writes, from /proc/vmstat.
type VMStat struct {
	WrittenKiB     uint64 // written to block devices since the boot
	WritebackPages uint64 // being written now
}

// ParseVMStat parses /proc/vmstat, ignoring unknown lines.
func ParseVMStat(b []byte) (VMStat, error) {
	var s VMStat
	err := forEachKeyValue(b, " ", func(key, value string, p *numberParser) {
		switch key {
		case "pgpgout":
			s.WrittenKiB = p.uint(value)
		case "nr_writeback":
			s.WritebackPages = p.uint(value)
		}
	})
	if err != nil {
		return VMStat{}, fmt.Errorf("parse vmstat: %w", err)
	}
	return s, nil
}
