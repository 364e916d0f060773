package run

// RecoveryStart returns when a recovery phase whose event has the time due really began. That is when the last of the
// faults that were planned to end by then has ended.
func RecoveryStart(events []Event, due int64) int64 {
	start := due
	for _, e := range events {
		if e.Type != FaultHealed {
			continue
		}

		heal, err := Unpack[HealData](e)
		if plannedEnd := e.T - heal.LateNS; err == nil && plannedEnd <= due {
			start = max(start, e.T)
		}
	}
	return start
}
