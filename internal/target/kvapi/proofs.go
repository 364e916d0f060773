package kvapi

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"brownout/internal/history"
)

const (
	versionField = "get.version"

	describeSuccess = "correct the request, or describe its reply with status, success or applied"
	describeRefusal = "list a refusal's status in conflict, or describe an accepted write with success"
)

// proofs returns the proofs that the load's checks need.
func (p *preflight) proofs() []proof {
	kinds := p.load.Kinds()
	swaps := slices.Contains(kinds, string(history.CAS))
	deletes := slices.Contains(kinds, string(history.Delete)) && p.load.RemovesKeys
	writes := p.load.Preload || slices.ContainsFunc(kinds, func(k string) bool { return !history.Kind(k).IsRead() })

	var all []proof
	add := func(isNeeded bool, claim string, test func(context.Context, string) error) {
		if isNeeded {
			all = append(all, proof{claim, test})
		}
	}
	// The write comes first, because some stores create their table only then.
	add(writes, "a write is found with its value", p.proveWrite)
	add(true, "an unwritten key is absent", p.proveAbsence)
	add(writes, "a second write replaces the value", p.proveOverwrite)
	add(deletes, "a delete removes the key", p.proveDelete)
	add(swaps, "a current version swaps, and an outdated one does not", p.proveSwap)
	add(swaps && p.load.CreatesKeys, "create refuses an existing key", p.proveCreate)
	add(swaps && deletes, "a key that is created again has a new version", p.proveNewVersion)
	return all
}

func (p *preflight) proveWrite(ctx context.Context, key string) error {
	value := p.newValue()
	if err := p.change(ctx, key, "", value); err != nil {
		return err
	}
	if _, err := p.find(ctx, key, value); err != nil {
		return err
	}

	p.learned.WrittenKey = key
	return nil
}

func (p *preflight) proveAbsence(ctx context.Context, key string) error {
	r := p.sample(ctx, step{name: stepGet, key: key})
	if r.class == classAbsent {
		return nil
	}

	example := `{value: "TEXT"}`
	switch {
	case r.Status >= 300:
		example = fmt.Sprint(r.Status)
	case len(r.Body) == 0:
		example = "{empty: true}"
	case p.api.HTTP != nil && p.api.HTTP.Get.Field != "":
		example = fmt.Sprintf("{field: %q, empty: true}", p.api.HTTP.Get.Field)
	}
	return p.failure("a key that was never written did not read as absent", "get.absent",
		"if this reply means absent, write absent: "+example)
}

func (p *preflight) proveOverwrite(ctx context.Context, key string) error {
	second := p.newValue()
	if err := p.change(ctx, key, "", p.newValue(), second); err != nil {
		return err
	}
	if !p.awaitValue(ctx, key, second).holds(second) {
		return p.failure("a second write did not replace the value", "put", "it must also write an existing key")
	}
	return nil
}

func (p *preflight) proveDelete(ctx context.Context, key string) error {
	if err := p.change(ctx, key, "", p.newValue(), ""); err != nil {
		return err
	}
	if !p.awaitValue(ctx, key, "").holds("") {
		return p.failure("a deleted key did not read as absent", "delete",
			"it must remove the key, and get.absent must describe the reply for a deleted key")
	}

	// The load also deletes absent keys, for which the reply may differ.
	if !p.dialect.needsVersion(stepDelete) {
		p.sample(ctx, step{name: stepDelete, key: key})
	}
	return nil
}

func (p *preflight) proveSwap(ctx context.Context, key string) error {
	swap, err := p.prepareSwap(ctx, key)
	if err != nil {
		return err
	}

	if r := p.sample(ctx, swap); r.class != classOK {
		const what = "a cas with the current version did not succeed"
		if strings.HasPrefix(swap.version, "W/") {
			return p.failure(what, versionField, "If-Match never matches a weak ETag, such as this store's")
		}
		return p.failure(what, "cas", "it must send the whole version from get.version; "+describeSuccess)
	}

	outdated := swap
	outdated.value = p.newValue()
	if err := p.requireRefusal(ctx, outdated, "a cas with an outdated version"); err != nil {
		return err
	}

	// A cache may still have the old value.
	if r := p.ask(ctx, step{name: stepGet, key: key}); !r.holds(swap.value) && !r.holds(swap.expect) {
		return p.failure("a read did not find the value of the accepted cas", "cas", "it must write the value as put does")
	}

	p.learned.SwappedKey = key
	p.learned.OutdatedVersion = swap.version
	return nil
}

func (p *preflight) proveCreate(ctx context.Context, key string) error {
	first := step{name: stepCreate, key: key, value: p.newValue()}
	if p.sample(ctx, first).class != classOK {
		return p.failure("a create of an absent key did not succeed", "create", describeSuccess)
	}

	second := step{name: stepCreate, key: key, value: p.newValue()}
	if err := p.requireRefusal(ctx, second, "a create of an existing key"); err != nil {
		return err
	}
	if !p.awaitValue(ctx, key, first.value).holds(first.value) {
		return p.failure("a read did not find the value of a create", "create", "it must write the value as put does")
	}
	return nil
}

func (p *preflight) proveNewVersion(ctx context.Context, key string) error {
	swap, err := p.prepareSwap(ctx, key)
	if err != nil {
		return err
	}
	if err := p.change(ctx, key, swap.expect, "", p.newValue()); err != nil {
		return err
	}

	if !p.sample(ctx, swap).isConditionRefused() {
		return p.failure("a key was deleted and created again, and a cas with its old version was not refused",
			versionField, "choose a version that does not start again, or remove delete from workload.mix")
	}
	return nil
}

// prepareSwap writes a new key, and returns a cas whose condition holds.
func (p *preflight) prepareSwap(ctx context.Context, key string) (swap step, err error) {
	swap = step{name: stepCAS, key: key, expect: p.newValue(), value: p.newValue()}
	if err := p.change(ctx, key, "", swap.expect); err != nil {
		return swap, err
	}
	if p.dialect.needsVersion(stepCAS) {
		swap.version, err = p.findVersion(ctx, key, swap.expect)
	}
	return swap, err
}

// requireRefusal sends a write whose condition does not hold.
func (p *preflight) requireRefusal(ctx context.Context, s step, what string) error {
	switch r := p.sample(ctx, s); {
	case r.isConditionRefused():
		return nil
	case r.class == classOK:
		return p.failure(what+" was accepted", string(s.name), "it must send a condition that the store supports. "+
			"If this reply is a refusal, describe an accepted write with success")
	}
	return p.failure(what+" got no known refusal", string(s.name)+".conflict", describeRefusal)
}

// change writes values to a key that holds the value current, one after another. "" stands for the absent key.
func (p *preflight) change(ctx context.Context, key, current string, values ...string) (err error) {
	for _, value := range values {
		s := step{name: stepPut, key: key, value: value}
		if value == "" {
			s.name = stepDelete
		}

		if p.dialect.needsVersion(s.name) {
			if s.version, err = p.findVersion(ctx, key, current); err != nil {
				return err
			}
			s = p.withVersion(s, s.version)
		}
		if !p.sample(ctx, s).isAcknowledgement(s) {
			return p.failure(fmt.Sprintf("a %s did not succeed", s.name), string(s.name), describeSuccess)
		}
		current = value
	}
	return nil
}

// find waits until a read returns a value that was written.
func (p *preflight) find(ctx context.Context, key, value string) (result, error) {
	switch r := p.awaitValue(ctx, key, value); {
	case r.holds(value):
		return r, nil
	case r.Status/100 == 2 && r.class != classAbsent:
		return r, p.failure("a read did not return the written value", "get.field",
			"it and get.encoding must select the value that put sends")
	default:
		return r, p.failure("a read did not find a written key", "get", "it must read the key that put writes. "+
			"If writes appear late, declare target.guarantees: {consistency: stale_reads}")
	}
}

// findVersion returns the version with which a key holds a value, or "" for the absent key.
func (p *preflight) findVersion(ctx context.Context, key, value string) (string, error) {
	if value == "" {
		return "", nil
	}

	r, err := p.find(ctx, key, value)
	if err == nil && r.version == "" {
		err = p.failure("a read returned no version", versionField, "name the header or the JSON fields that hold it")
	}
	return r.version, err
}
