package scenarios

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/plan"
	"brownout/internal/quantity"
	"brownout/internal/workload"
	"brownout/internal/workload/catalog"
	"brownout/scenarios/internal/spec"
	"brownout/scenarios/internal/yamldoc"
)

// Keys describes the key space.
type Keys struct {
	Count int64   // number of keys; default 100
	Dist  string  // key distribution: uniform (default), zipf, sequential or hot
	Zipf  float64 // exponent of the zipf distribution; default 0.99
	Hot   float64 `json:",omitempty"` // percent of the operations that use the hot key, if Dist is hot; default 90

	Preload bool `json:",omitempty"` // whether every key is written once before the warm-up
	// ForbidsPreload is set if the scenario says "preload: false". A profile otherwise loads the keys by itself.
	ForbidsPreload bool `json:"-"`
}

// keyCountSpec returns a spec that decodes a positive number of keys, such as 10k, into v.
func keyCountSpec(doc, example string, v *int64) *spec.Spec {
	sp := spec.Parsed(doc, example, spec.CountPattern, v, func(t string) (int64, error) {
		n, err := quantity.ParseCount(t)
		if err == nil && n < 1 {
			err = fmt.Errorf("%s is less than 1", t)
		}
		return n, err
	})
	sp.Scalar.IsNumber = true
	sp.Scalar.MinValue = 1
	sp.Scalar.MaxValue = maxKeys
	return sp
}

// keyDistributionSpec returns a spec that decodes a key distribution, such as "zipf 0.99" or "hot 90%", into k.
func keyDistributionSpec(k *Keys) *spec.Spec {
	return &spec.Spec{
		Doc: "how the clients choose keys. `uniform`, the default, chooses all keys equally often, " +
			"and `sequential` takes them in order. `zipf` with an exponent, as in `zipf 1.1`, favours a few keys. " +
			"`hot` with a percentage, as in `hot 90%`, sends that share of the operations to one key",
		Scalar: &spec.Scalar{
			Example: "zipf 0.99", Pattern: spec.KeyDistributionPattern, Normalize: strings.ToLower,
			Set: func(t string) error {
				name, exp, _ := strings.Cut(strings.Join(strings.Fields(t), " "), " ")
				switch {
				case name == plan.HotDist || name == "hotspot":
					k.Dist = plan.HotDist
					return k.setHotPercent(cmp.Or(exp, quantity.Percent(cmp.Or(k.Hot, defaultHotKeyPercent))))
				case k.Hot > 0 && t == "uniform":
					return nil
				case name == "zipf" || name == "zipfian":
					k.Dist = "zipf"
					k.Zipf = defaultZipfExponent
					if exp == "" {
						return nil
					}
					v, err := strconv.ParseFloat(exp, 64)
					if err != nil || !(v > 0 && v <= 10) {
						return fmt.Errorf("zipf %s: the exponent must be above 0 and at most 10, such as zipf 0.99", exp)
					}
					k.Zipf = v
					return nil
				case t == "uniform" || t == "sequential":
					k.Dist = t
					return nil
				}
				return &spec.HintedError{Msg: fmt.Sprintf("%q is not one of uniform, sequential, zipf 0.99, hot 90%%",
					t), Hint: ""}
			},
		},
	}
}

// hotKeySpec returns a spec that decodes the percentage of the operations that use a single hot key.
func hotKeySpec(k *Keys) *spec.Spec {
	return &spec.Spec{
		Doc:    "the percentage of operations that go to one single key. `hot: 90%` is short for `dist: hot 90%`",
		Scalar: &spec.Scalar{Example: "90%", Pattern: spec.PercentPattern, Set: k.setHotPercent},
	}
}

// setHotPercent parses the percentage of the operations that use the hot key. It selects the hot-key distribution,
// unless a distribution other than uniform is already set.
func (k *Keys) setHotPercent(share string) error {
	v, err := quantity.ParsePercent(share)
	if err == nil && !(v > 0 && v <= 100) {
		err = fmt.Errorf("the hot key's share %s must be above 0%% and at most 100%%", share)
	}
	k.Hot = v
	if k.Dist == "" || k.Dist == "uniform" {
		k.Dist = plan.HotDist
	}
	return err
}

// distributionParams returns the exponent of a Zipf distribution, and the fraction of the operations that use the hot
// key. Each result is 0 if the keys have a different distribution.
func (k Keys) distributionParams() (zipf, hot float64) {
	switch k.Dist {
	case "zipf":
		return cmp.Or(k.Zipf, defaultZipfExponent), 0
	case plan.HotDist:
		return 0, cmp.Or(k.Hot, defaultHotKeyPercent) / 100
	}
	return 0, 0
}

// validateDistribution checks the key distribution and its parameters. The problems have the given path.
func (k Keys) validateDistribution(path string) []spec.Problem {
	if k.Hot != 0 && k.Dist != plan.HotDist {
		return []spec.Problem{{Path: path, Msg: "the keys beside a hot key are uniform", Hint: "remove dist or hot"}}
	}
	zipf, hot := k.distributionParams()
	if slices.Contains([]string{"uniform", "sequential"}, k.Dist) || (zipf > 0 && zipf <= 10) || (hot > 0 && hot <= 1) {
		return nil
	}
	return []spec.Problem{{Path: path, Msg: fmt.Sprintf(
		"invalid dist %s with exponent %v; use uniform, sequential, hot up to 100%%, or zipf above 0 and up to 10",
		k.Dist, k.Zipf)}}
}

// valueSizeSpec returns a spec that decodes the size of the values that clients write, and stores it in bytes.
func valueSizeSpec(doc string, bytes *int64) *spec.Spec {
	return spec.Size(doc, "256B", bytes, func(t string) (int64, error) {
		v, err := quantity.ParseSize(t)
		if err == nil && (v < 1 || v > maxValueBytes) {
			err = fmt.Errorf("value size %s is out of range (1B to %s)", t, quantity.Size(maxValueBytes))
		}
		return v, err
	})
}

func parseCompression(t string) (float64, error) {
	v, err := quantity.ParseFactor(t)
	if err != nil || !(v >= 1 && v <= workload.MaxCompression) {
		return 0, fmt.Errorf("%q is not a ratio from 1x (incompressible) to %dx, such as 3x",
			t, workload.MaxCompression)
	}
	return v, nil
}

// operationMixSpec returns a spec that decodes the percentage of each operation, such as {get: 50%, put: 50%}, into
// mix. For an HTTP workload w, the keys are the names of its requests.
func operationMixSpec(doc string, mix *[]plan.Share, w *Workload) *spec.Spec {
	share := func(k string) *spec.Spec {
		return spec.Parsed("share of "+k, "50%", spec.PercentPattern, new(float64), func(t string) (float64, error) {
			p, err := quantity.ParsePercent(t)
			if e, ok := errors.AsType[*quantity.UnitError](err); ok && strings.Contains(e.Number, ".") {
				e.Choices = e.Choices[:1] // In an operation mix, 0.5 can only mean 50%, so suggest only that.
			}
			if err == nil {
				*mix = append(*mix, plan.Share{Kind: strings.ToLower(k), P: p / 100})
			}
			return p, err
		})
	}
	sp := &spec.Spec{
		IgnoreCase: true, Doc: doc,
		ExtraSchemaForms: []*spec.Spec{{Doc: "http: shares by request name", SpecForKey: share}},
	}
	for _, k := range catalog.Ops() {
		sp.Fields = append(sp.Fields, spec.Optional(k, share(k)))
	}
	sp.BeforeDecode = func(*yamldoc.Node) {
		if w.Kind == plan.HTTPKind {
			sp.Fields = nil
			sp.SpecForKey = share
		}
	}
	return sp
}

// validateOperationMix checks that mix names only operations in ops, each at most once, and that its shares sum to 1.
func validateOperationMix(path string, mix []plan.Share, ops []string) (out []spec.Problem) {
	var sum float64
	for i, m := range mix {
		if !slices.Contains(ops, m.Kind) || !(m.P >= 0 && m.P <= 1) {
			out = append(out, spec.Problem{Path: path, Msg: fmt.Sprintf(
				"invalid share %v of %q; expected shares from 0 to 1 of %s", m.P, m.Kind, strings.Join(ops, ", "))})
		} else if slices.ContainsFunc(mix[:i], func(o plan.Share) bool { return o.Kind == m.Kind }) {
			out = append(out, spec.Problem{Path: path, Msg: m.Kind + " is listed twice"})
		}
		sum += m.P
	}
	if !(math.Abs(sum-1) <= 1e-9) {
		out = append(out, spec.Problem{
			Path: path, DependsOn: []string{path},
			Msg: fmt.Sprintf("the shares sum to %s, not 100%%", quantity.Percent(math.Round(sum*1e11)/1e9)),
		})
	}
	return out
}

// sharesInOrder returns the elements of mix that have a positive share and whose operation is in ops, in the order of
// ops.
func sharesInOrder(mix []plan.Share, ops []string) (out []plan.Share) {
	for _, kind := range ops {
		if i := slices.IndexFunc(mix, func(m plan.Share) bool { return m.Kind == kind && m.P > 0 }); i >= 0 {
			out = append(out, mix[i])
		}
	}
	return out
}
