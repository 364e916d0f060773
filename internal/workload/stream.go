package workload

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"brownout/internal/history"
	"brownout/internal/plan"
	"brownout/internal/seed"
	"brownout/internal/workload/catalog"
)

// Limits of [Describe]: the number of operations that it lists, and the number that it hashes.
const (
	MaxDescribedRows = 2_000
	MaxHashedOps     = 100_000
)

// maxDescribeSteps bounds the work of [Describe] on a load that changes over time (one with [plan.Load.Entries]). It is
// enough to step through the schedule of a whole day.
const maxDescribeSteps = 6_000_000

// MaxKeys is the maximum number of keys of a load. It bounds the table of the zipf distribution, which takes 8 bytes
// for each key.
const MaxKeys = 10_000_000

// MaxCompression bounds the compression ratio of values.
const MaxCompression = 100

// ValidateLoad validates the fields of a load that a [Stream] reads.
func ValidateLoad(l plan.Load) error {
	if !l.Source().Adjustable {
		return nil
	}
	w, err := catalog.ForLoad(l)
	if err != nil {
		return fmt.Errorf("kind: %w", err)
	}
	var errs []error
	if l.Keys < 1 || l.Keys > MaxKeys {
		errs = append(errs, fmt.Errorf("keys: %d is not in 1..%d", l.Keys, MaxKeys))
	}
	if !slices.Contains([]string{"uniform", "zipf", "sequential", plan.HotDist}, l.Dist) {
		errs = append(errs, fmt.Errorf("dist: %q is not uniform, zipf, sequential or hot", l.Dist))
	}
	if l.Dist == "zipf" && !(l.Zipf > 0 && l.Zipf <= 10) {
		errs = append(errs, fmt.Errorf("zipf: exponent %v is not in (0, 10]", l.Zipf))
	}
	if l.ValueSize < 0 {
		errs = append(errs, fmt.Errorf("value: %d bytes is negative", l.ValueSize))
	}
	if l.Compression != 0 && !(l.Compression >= 1 && l.Compression <= MaxCompression) {
		errs = append(errs, fmt.Errorf("compression: ratio %v is not in 1..%d", l.Compression, MaxCompression))
	}
	if l.Rate < 0 || math.IsInf(l.Rate, 0) || math.IsNaN(l.Rate) {
		errs = append(errs, fmt.Errorf("rate: %v is not a rate", l.Rate))
	}
	var sum float64
	for _, s := range l.Mix {
		if !slices.Contains(w.Ops, s.Kind) {
			errs = append(errs, fmt.Errorf("mix: %q is not one of %s", s.Kind, strings.Join(w.Ops, ", ")))
		}
		if !(s.P >= 0 && s.P <= 1) {
			errs = append(errs, fmt.Errorf("mix: share %v of %s is not in 0..1", s.P, s.Kind))
		}
		sum += s.P
	}
	if !(math.Abs(sum-1) < 1e-6) {
		errs = append(errs, fmt.Errorf("mix: shares sum to %v, not 1", sum))
	}
	return errors.Join(errs...)
}

// A Stream is the endless sequence of a load's operations, a pure function of the load and the seed. Their times come
// from an [arrivalProcess], or from an [arrivalShaper] if the load changes over time.
//
// Random values come from this package's own helpers over [rand/v2.PCG.Uint64], and logarithms avoid fused operations,
// so the bytes of a plan depend on neither the Go release nor the processor.
type Stream struct {
	load                 plan.Load
	workload             catalog.Workload
	lastOpID             int64
	nextArrival          arrivalProcess
	space                keySpace
	zipf                 map[float64][]float64 // cumulative weights of the keys, unnormalized, by exponent
	shaper               *arrivalShaper        // nil if the load does not change over time
	arrivalRand          *rand.Rand
	keyRand              *rand.Rand
	mixRand              *rand.Rand
	buildMultiKeyRequest func(catalog.ChosenOp) history.Request // builds multi-key requests; nil if each request has one key
}

// A keySpace is a distribution over the first count keys.
type keySpace struct {
	count                     int
	dist                      string
	zipfExponent, hotKeyShare float64
}

// NewStream returns the stream of operations for the load l and the seed. It panics if [ValidateLoad] rejects l. The
// scheduled load changes in l.Entries are ignored while l still needs to be calibrated.
func NewStream(l plan.Load, runSeed uint64) *Stream {
	if err := ValidateLoad(l); err != nil {
		panic(fmt.Sprintf("workload: stream of an unchecked load: %v", err))
	}
	s := &Stream{
		load:        l,
		space:       keySpace{l.Keys, l.Dist, l.Zipf, l.Hot},
		zipf:        map[float64][]float64{},
		arrivalRand: seed.Stream(runSeed, "arrivals"),
		keyRand:     seed.Stream(runSeed, "keys"),
		mixRand:     seed.Stream(runSeed, "mix"),
	}
	s.nextArrival = newArrivalProcess(l, s.arrivalRand)
	s.workload, _ = catalog.ForLoad(l) // checked above
	if s.workload.NewMultiKeyBuilder != nil {
		s.buildMultiKeyRequest = s.workload.NewMultiKeyBuilder(l, seed.Stream(runSeed, "steps"))
	}
	s.buildZipfTable(l.Zipf)
	if l.Entries != nil && !l.NeedsMax() {
		s.shaper = &arrivalShaper{schedule: l.Schedule(0), changeRand: seed.Stream(runSeed, "layers")}
		for _, e := range l.Entries {
			s.buildZipfTable(e.Zipf)
		}
	}
	return s
}

// buildZipfTable computes the cumulative weights of a zipf distribution, unless the exponent is 0.
func (s *Stream) buildZipfTable(exponent float64) {
	if exponent == 0 || s.zipf[exponent] != nil {
		return
	}
	weights := make([]float64, s.load.Keys)
	sum := 0.0
	for i := range weights {
		sum += portableExp(-exponent * portableLog(float64(i+1)))
		weights[i] = sum
	}
	s.zipf[exponent] = weights
}

// Next returns the next operation. Operation numbers count from 1. The row's Due counts from the start of the load, and
// its unit depends on the load's rate:
//   - For an absolute rate, the unit is nanoseconds.
//   - For a fraction of the calibrated maximum, the unit is the mean time between two operations.
//   - In a closed loop, Due is always 0.
func (s *Stream) Next() plan.Row {
	if s.shaper != nil {
		return s.nextShaped()
	}
	s.lastOpID++
	row := s.drawRow(s.load.Mix, s.space)
	switch {
	case s.load.Closed:
	case s.load.Rate > 0:
		row.Due = math.Round(float64(s.nextArrival()) / s.load.Rate)
		if s.load.Thin != nil || s.load.Turns != nil {
			row.Due = float64(adjustedDueTime(time.Duration(row.Due), s.load))
		}
	default:
		row.Due = float64(s.nextArrival()) / meanGap
	}
	return row
}

// drawRow chooses the kind and the keys of the current operation, and returns it without a due time.
func (s *Stream) drawRow(mix []plan.Share, space keySpace) plan.Row {
	kind := s.drawKind(mix)
	first := s.drawKey(space)
	if s.buildMultiKeyRequest == nil {
		return s.buildRow(s.lastOpID, kind, keyName(first))
	}
	last := first
	req := s.buildMultiKeyRequest(catalog.ChosenOp{
		ID: s.lastOpID, Kind: history.Kind(kind), Key: keyName(first),
		NextKey: func() string {
			if space.dist != "sequential" {
				return keyName(s.drawKey(space))
			}
			last++
			return keyName(last % space.count)
		},
	})
	return plan.Row{Op: s.lastOpID, Kind: kind, Key: req.Key, Data: string(req.Data)}
}

// buildRow returns an operation with the workload's payload, without its due time.
func (s *Stream) buildRow(id int64, kind, key string) plan.Row {
	req := s.workload.BuildRequest(id, history.Kind(kind), key)
	return plan.Row{Op: id, Kind: kind, Key: key, Value: req.Value, Data: string(req.Data)}
}

func (s *Stream) drawKind(mix []plan.Share) string {
	var sum, upTo float64
	for _, share := range mix {
		sum += share.P
	}
	at := sum * (1 - randUnit(s.mixRand)) // in [0, sum)
	for _, share := range mix {
		upTo += share.P
		if at < upTo {
			return share.Kind
		}
	}
	return mix[len(mix)-1].Kind
}

func (s *Stream) drawKey(space keySpace) int {
	first := 0
	switch space.dist {
	case "sequential":
		return int((s.lastOpID - 1) % int64(space.count))
	case "zipf":
		weights := s.zipf[space.zipfExponent][:space.count]
		i, _ := slices.BinarySearch(weights, weights[space.count-1]*randUnit(s.keyRand)) // in (0, sum]
		return min(i, space.count-1)
	case plan.HotDist:
		if randUnit(s.keyRand) <= space.hotKeyShare {
			return 0
		}
		first = 1
	}
	return min(first+int((1-randUnit(s.keyRand))*float64(space.count-first)), space.count-1)
}

// Describe returns the first operations of the stream for l and the seed, and a digest of its first [MaxHashedOps]
// operations. It lists no operations if they depend on the calibration or on the target's speed. It covers fewer
// operations if generating them takes more than [maxDescribeSteps], which happens with a very low rate or with many
// overlapping load changes.
func Describe(l plan.Load, runSeed uint64) plan.Ops { return DescribeFirst(l, runSeed, MaxHashedOps) }

// DescribeFirst is [Describe] for at most n operations.
func DescribeFirst(l plan.Load, runSeed uint64, n int) plan.Ops {
	if !l.Source().Adjustable || (l.Entries != nil && (l.NeedsMax() || l.Closed)) {
		return plan.Ops{Unit: "ns", Rows: []plan.Row{}}
	}
	ops := plan.Ops{Unit: "ns", Rows: make([]plan.Row, 0, min(n, MaxDescribedRows))}
	if !l.Closed && l.Rate <= 0 {
		ops.Unit = "gaps"
	}
	s := NewStream(l, runSeed)
	h := sha256.New()
	var line []byte
	for ; ops.Hashed < n; ops.Hashed++ {
		if s.shaper != nil && !s.shaper.advance(s.arrivalRand, maxDescribeSteps) {
			break
		}
		row := s.Next()
		if len(ops.Rows) < MaxDescribedRows {
			ops.Rows = append(ops.Rows, row)
		}
		line = append(appendRow(line[:0], row), '\n')
		h.Write(line)
	}
	ops.SHA256 = hex.EncodeToString(h.Sum(nil))
	return ops
}

// appendRow appends the same JSON for r as encoding/json would, but several times as fast. No string in a row needs
// escaping. Due needs no exponent, which encoding/json uses only from 1e21 upwards and for non-zero values below 1e-6.
// In practice no seed yields such a value, because arrival times are multiples of 1e-9 of the mean gap.
func appendRow(b []byte, r plan.Row) []byte {
	b = strconv.AppendInt(append(b, `{"op":`...), r.Op, 10)
	b = strconv.AppendFloat(append(b, `,"due":`...), r.Due, 'f', -1, 64)
	b = append(append(b, `,"kind":"`...), r.Kind...)
	b = append(append(b, `","key":"`...), r.Key...)
	if r.Value != "" {
		b = append(append(b, `","value":"`...), r.Value...)
	}
	b = append(b, '"')
	if r.Data != "" {
		b = strconv.AppendQuote(append(b, `,"data":`...), r.Data)
	}
	return append(b, '}')
}

// randUnit returns a random multiple of 2^-53 in (0, 1].
func randUnit(r *rand.Rand) float64 { return float64(r.Uint64()>>11+1) * 0x1p-53 }

// ln2Hi and ln2Lo add up to the natural logarithm of 2. ln2Hi has trailing zero bits, so that k*ln2Hi is exact.
const (
	ln2Hi = 6.93147180369123816490e-01
	ln2Lo = 1.90821492927058770002e-10
)

// portableLog returns the natural logarithm of a positive finite x, to within 1 ulp
// (FreeBSD's e_log.c). Unlike [math.Log] it is the same on every processor: the
// conversions forbid fused multiply-add.
func portableLog(x float64) float64 {
	f, ki := math.Frexp(x)
	if f < math.Sqrt2/2 {
		f *= 2
		ki--
	}
	f--
	k := float64(ki)
	s := f / (2 + f)
	s2 := float64(s * s)
	s4 := float64(s2 * s2)
	poly := func(x float64, cs ...float64) (sum float64) {
		for _, c := range cs {
			sum = float64(sum*x) + c
		}
		return sum
	}
	t1 := float64(s2 * poly(s4, 1.479819860511658591e-01, 1.818357216161805012e-01, 2.857142874366239149e-01,
		6.666666666666735130e-01))
	t2 := float64(s4 * poly(s4, 1.531383769920937332e-01, 2.222219843214978396e-01, 3.999999999940941908e-01))
	half := float64(0.5 * float64(f*f))
	return float64(k*ln2Hi) - ((half - (float64(s*(half+t1+t2)) + float64(k*ln2Lo))) - f)
}

// portableExp returns e^x for -700 < x < 700 to within a few ulp, the same on every
// processor: a Taylor series on |r| <= ln2/2, scaled by a power of two.
func portableExp(x float64) float64 {
	k := math.Floor(float64(x/math.Ln2) + 0.5)
	r := x - float64(k*ln2Hi)
	r -= float64(k * ln2Lo)
	sum := 1.0
	for n := 20; n >= 1; n-- {
		sum = 1 + float64(sum*r)/float64(n)
	}
	return math.Ldexp(sum, int(k))
}
