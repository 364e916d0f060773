package redis

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"brownout/internal/plan"
	"brownout/kvserver/slots"
)

// CreatedSlots returns the ranges that redis-cli --cluster create gives to so many primaries, with its rounding.
func CreatedSlots(primaries int) (s plan.Slots) {
	var cursor float32
	for range primaries {
		s = append(s, int(math.Round(float64(cursor))))
		cursor += plan.SlotCount / float32(primaries)
	}
	return s
}

// SlotsIn predicts the ranges of a cluster of so many nodes from the commands that form it; nil if they do not tell.
// The run compares them with the real ones.
func SlotsIn(commands string, nodes int) (s plan.Slots) {
	if strings.Contains(commands, "--cluster create") {
		replicas := 0
		if m := regexp.MustCompile(`--cluster-replicas\s+(\d\d?)`).FindStringSubmatch(commands); m != nil {
			replicas, _ = strconv.Atoi(m[1]) // digits
		}
		return CreatedSlots(min(nodes/(replicas+1), slots.MaxShards))
	}
	for _, m := range regexp.MustCompile(`(?i)addslotsrange\s+(\d{1,5})\b`).FindAllStringSubmatch(commands, -1) {
		first, _ := strconv.Atoi(m[1]) // digits
		s = append(s, first)
	}
	slices.Sort(s)
	if len(s) < 2 || s[0] != 0 || s[len(s)-1] >= plan.SlotCount {
		return nil
	}
	return slices.Compact(s)
}
