package fault

// A meter has two parts. Its methods observe the host and fill a struct of samples. Pure functions compare those
// samples with the requested intensity: they read no clock, node or file. These functions and their tolerances are in
// files whose names end in evidence.go, which `make mutants` covers.

// Judge returns judge's verdict on whether the samples show a fault of intensity d, as the results of [Meter.Measure].
// It attaches the samples to the reading.
func Judge[S any](judge func(S, Dose) (Reading, Answer, error), samples S, d Dose) (Reading, Answer, error) {
	reading, answer, err := judge(samples, d)
	reading.Samples = samples
	return reading, answer, err
}

// JudgeHeal returns judge's verdict on whether the samples show that a fault is gone, as the results of [Meter.Healed].
// It attaches the samples to the reading.
func JudgeHeal[S any](judge func(S) (Reading, Answer, error), samples S) (Reading, Answer, error) {
	reading, answer, err := judge(samples)
	reading.Samples = samples
	return reading, answer, err
}
