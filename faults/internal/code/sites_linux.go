package code

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"brownout/cluster"
	"brownout/faults/internal/fault"
	"brownout/internal/nearest"
	"brownout/internal/sys/symbols"
	"brownout/internal/sys/tracer"
)

type (
	nodeCounter  struct{ node, counter string }
	searchKey    struct{ programs, counter string }
	searchResult struct {
		sites []symbols.Site
		err   error
	}
)

// sitesOf returns the sites of a request in the programs that a node runs. If it has none there, the node may be down or
// starting, so the programs that it ran earlier count instead.
func (b *Bench) sitesOf(n *cluster.Node, r delayRequest) ([]symbols.Site, error) {
	key := nodeCounter{n.Name(), r.Counter}
	sites, err := b.search(b.Programs.Running(n), r)
	if err == nil {
		b.latestSites.Store(key, sites)
		return sites, nil
	}

	latest, wasFound := b.latestSites.Load(key)
	if wasFound {
		return latest.([]symbols.Site), nil
	}
	return b.search(b.Programs.Of(n), r)
}

func (b *Bench) search(programs symbols.Programs, r delayRequest) ([]symbols.Site, error) {
	key := searchKey{programs.ID(), r.Counter}
	cached, _ := b.searches.Load(key)
	result, isCached := cached.(searchResult)
	if !isCached {
		result.sites, result.err = r.findSites(programs)
		b.searches.Store(key, result)
	}
	return result.sites, result.err
}

// resolve returns the sites of a function, or an error whose remedy has the nearest names.
func resolve(programs symbols.Programs, function string) ([]symbols.Site, error) {
	sites, err := programs.Resolve(function)
	wrong, isWrong := errors.AsType[*symbols.NameError](err)
	if !isWrong {
		return sites, err
	}

	remedy := cmp.Or(wrong.Remedy, "use process.pause or cpu.quota, which slow down any program")
	if wrong.Nearest != nil {
		remedy = nearest.DidYouMean(wrong.Nearest) + " Otherwise, " + remedy
	}
	return nil, fault.ErrorWithRemedy(remedy, "%s", wrong.Why)
}

// loaderHooks finds the function that the dynamic linkers of glibc and musl call for debuggers.
var loaderHooks = delayRequest{
	findSites: func(programs symbols.Programs) ([]symbols.Site, error) {
		return programs.Lookup("_dl_debug_state"), nil
	},
}

func checkBreakpointCount(delays []tracer.Delay) error {
	distinct := map[symbols.Site]bool{}
	var needs []string
	for _, d := range delays {
		for _, site := range d.Sites {
			distinct[site] = true
		}
		needs = append(needs, fmt.Sprintf("%d for %s", len(d.Sites), d.Sites[0].Function))
	}

	if len(distinct) <= tracer.MaxBreakpoints {
		return nil
	}
	return fault.ErrorWithRemedy("delay fewer functions at a time, or the caller of a function that has many versions",
		"a CPU has %d breakpoints, but the active faults need %s", tracer.MaxBreakpoints, strings.Join(needs, ", and "))
}
