package disk

import (
	"fmt"
	"time"

	"brownout/faults/internal/fault"
)

// counts are doses of one whole number; of a disk, for all its operations.
func counts(name string, ns ...int64) (out []fault.Dose) {
	for _, n := range ns {
		out = append(out, fault.Dose{name: n, "op": "all"})
	}
	return out
}

func diskErrors(ps ...float64) []fault.Dose {
	out := fault.Percents(ps...)
	for _, d := range out {
		d["op"], d["errno"] = "fsync", "EIO"
	}
	return out
}

func torn(ps ...float64) (out []fault.Dose) {
	for _, p := range ps {
		out = append(out, fault.Dose{"prefix": p, "restart_ns": int64(200 * time.Millisecond)})
	}
	return out
}

func printHang(r *fault.Row, d, v fault.Dose) {
	r.Requested, r.MeasuredP50 = d.String("op")+": blocked", fmt.Sprintf("%.0f returned, blocked for %s",
		v.Float("returned"), fault.Short(v.Duration("on")))
	r.ErrorPct = 100 * v.Float("returned")
}

func printFull(r *fault.Row, d, v fault.Dose) {
	r.Requested, r.MeasuredP50 = fmt.Sprintf("ENOSPC after %.0f bytes",
		d.Float("free_bytes")), fmt.Sprintf("%.4g%% ENOSPC afterwards", v.Float("percent"))
	r.ErrorPct = fault.Off(v.Float("percent"), 100)
}

func printPowerLoss(r *fault.Row, _, v fault.Dose) {
	r.Requested, r.MeasuredP50 = "only fsynced data survives", fmt.Sprintf("%.0f B fsynced lost, %.0f B unsynced kept",
		v.Float("synced_lost_bytes"), v.Float("unsynced_kept_bytes"))
	r.ErrorPct = 100 * (v.Float("synced_lost_bytes") + v.Float("unsynced_kept_bytes"))
}

func printTorn(r *fault.Row, d, v fault.Dose) {
	r.Requested, r.MeasuredP50 = fmt.Sprintf("%.4g%% of a write", d.Float("prefix")), fmt.Sprintf("%.4g%%, in sectors", v.Float("percent"))
	r.ErrorPct = v.Float("percent") - v.Float("asked_percent")
}

const diskIdle = 1500.0 // probes a second that are sure to come on a host of two CPUs

func shareOfOperations(d fault.Dose) (share, stretch, perSecond float64) {
	return d.Float("percent") / 100, 1, diskIdle
}

var printDiskRate = fault.Prints("limit_bytes_per_s", "bytes_per_s", bytesPerSecond)

var printIOPS = fault.Prints("limit", "ops_per_s", fault.Unit(" ops/s", 1))

var printDiskContend = fault.Prints("rate", "per_s", fault.Unit("/s", 1))
