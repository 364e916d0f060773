package profile

// AgreementFactor is the largest ratio between two thresholds that still counts as agreement.
const AgreementFactor = 1.5

// A Comparison holds several profiles that are shown side by side.
type Comparison struct {
	Schema   string    `json:"schema"`
	Profiles []Results `json:"profiles"`
	// Pairs compares each threshold that both profiles have measured. It is set only for exactly two profiles.
	Pairs []ThresholdPair `json:"pairs,omitempty"`
}

// A ThresholdPair is one threshold of one cell in two profiles, called a and b.
type ThresholdPair struct {
	CellID
	Threshold string    `json:"threshold"` // one of [ThresholdNames]
	A         Threshold `json:"a"`
	B         Threshold `json:"b"`
	// Agree is set if both thresholds have the same state and, if they were found, are within [AgreementFactor].
	Agree bool `json:"agree"`
}

// Compare puts profiles side by side. If two of them have the same name, all are named after their directories.
func Compare(profiles []Results) Comparison {
	c := Comparison{Schema: Schema, Profiles: profiles}
	names := map[string]bool{}
	for _, p := range profiles {
		names[p.Name] = true
	}
	if len(names) < len(profiles) {
		for i := range profiles {
			profiles[i].Name = profiles[i].Dir
		}
	}
	if len(profiles) == 2 {
		c.Pairs = pairThresholds(profiles[0], profiles[1])
	}
	return c
}

func pairThresholds(a, b Results) (pairs []ThresholdPair) {
	for _, cellA := range a.Cells {
		cellB, ok := b.Cell(cellA.CellID)
		if !ok || cellA.NotMeasured != "" || cellB.NotMeasured != "" {
			continue
		}
		for i, name := range ThresholdNames {
			pair := ThresholdPair{
				CellID: cellA.CellID, Threshold: name, A: cellA.Thresholds()[i], B: cellB.Thresholds()[i],
			}
			if pair.A.IsWithheld() || pair.B.IsWithheld() {
				continue
			}
			ratio := max(pair.A.Value/pair.B.Value, pair.B.Value/pair.A.Value)
			pair.Agree = pair.A.State == pair.B.State && (pair.A.State != Found || ratio <= AgreementFactor)
			pairs = append(pairs, pair)
		}
	}
	return pairs
}

// IsClearDifference reports whether the thresholds disagree, and chance is an unlikely reason: their brackets or
// intervals do not overlap, or one lies far inside the range in which the other was certainly not found.
func (p ThresholdPair) IsClearDifference() bool {
	if p.Agree {
		return false
	}
	lowA, highA := p.A.interval()
	lowB, highB := p.B.interval()
	gap := max(lowA/highB, lowB/highA)
	if p.A.State == Found && p.B.State == Found {
		return gap > 1
	}
	const minGapToBound = 2
	isOpenBound := func(t Threshold) bool { return t.State != Found && t.Open != "" }
	return gap > minGapToBound && !isOpenBound(p.A) && !isOpenBound(p.B)
}

// interval returns the bracket or the interval of a threshold that was found, and otherwise its bound as both ends.
func (t Threshold) interval() (low, high float64) {
	if t.State == Found {
		return t.Low, t.High
	}
	return t.Value, t.Value
}
