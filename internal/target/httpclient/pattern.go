package httpclient

import "slices"

// A Pattern holds what some responses of the same meaning have in common, such as the replies to writes that were then
// found. It has one variant for each outline. The empty pattern fits every response.
type Pattern []Variant

// A Variant is the common part of the forms that have one outline.
type Variant struct {
	Form
	Samples int `json:"samples"`
}

// With returns the pattern that also fits f. It does not change p.
func (p Pattern) With(f Form) Pattern {
	p = slices.Clone(p)
	v := p.variantFor(f)
	if v == nil {
		return append(p, Variant{Form: f, Samples: 1})
	}

	v.Parts = common(v.Parts, f.Parts)
	v.Words = common(v.Words, f.Words)
	v.Samples++
	return p
}

// Fits reports whether a response has the pattern's form. It may have further fields, and other words.
func (p Pattern) Fits(f Form) bool {
	if len(p) == 0 || p.isSettledByStatus(f) {
		return true
	}

	v := p.variantFor(f)
	if v == nil {
		return false
	}

	lacking := missing(v.Parts, f.Parts)
	if f.hasTellingStatus() { // Only an explicit denial outweighs that status.
		return !slices.ContainsFunc(lacking, func(field string) bool { return slices.Contains(f.Words, field+"=false") })
	}
	return lacking == nil || v.Samples == 1 // One sample does not show which parts vary.
}

// Deviations returns what all samples had, but a response that fits the pattern lacks. Such a response may mean the
// same, as with "served by: standby", or the opposite, as with "result: failed".
func (p Pattern) Deviations(f Form) []string {
	v := p.variantFor(f)
	if v == nil || p.isSettledByStatus(f) {
		return nil
	}

	lacking := missing(v.Parts, f.Parts)
	onlyOmitsFields := lacking != nil && missing(f.Parts, v.Parts) == nil
	if f.hasTellingStatus() && onlyOmitsFields {
		return nil
	}
	return slices.Concat(lacking, missing(v.Words, f.Words))
}

// FitsExactly reports whether there are samples, and a response has their form and their words.
func (p Pattern) FitsExactly(f Form) bool {
	return p.variantFor(f) != nil && p.Fits(f) && p.Deviations(f) == nil
}

// FitsPartly reports whether a response could be one of the samples with some fields emptied, but not all of several.
func (p Pattern) FitsPartly(f Form) bool {
	v := p.variantFor(f)
	if v == nil {
		return p.Fits(f)
	}

	fields := missing(v.Parts, []string{""}) // "" is the whole body
	return len(fields) <= 1 || len(common(fields, f.Parts)) > 0
}

// IsRare reports whether fewer than 5 % of the samples had the outline of a response.
func (p Pattern) IsRare(f Form) bool {
	var alike, all int
	for _, v := range p {
		all += v.Samples
		if v.hasOutlineOf(f) {
			alike = v.Samples
		}
	}
	return 20*alike < all
}

// HasStatus reports whether a variant has the given status.
func (p Pattern) HasStatus(status int) bool {
	return slices.ContainsFunc(p, func(v Variant) bool { return v.Status == status })
}

// isSettledByStatus reports whether the application chose a status such as 202 for this response. Some frameworks send
// 201 for every POST, so the pattern's own status settles nothing.
func (p Pattern) isSettledByStatus(f Form) bool {
	return f.hasTellingStatus() && !p.HasStatus(f.Status)
}

func (p Pattern) variantFor(f Form) *Variant {
	for i := range p {
		if p[i].hasOutlineOf(f) {
			return &p[i]
		}
	}
	return nil
}

// common returns the elements that two sorted lists share.
func common(a, b []string) []string { return missing(a, missing(a, b)) }

// missing returns the elements of want that the sorted list got lacks.
func missing(want, got []string) (lacking []string) {
	for _, text := range want {
		if _, found := slices.BinarySearch(got, text); !found {
			lacking = append(lacking, text)
		}
	}
	return lacking
}
