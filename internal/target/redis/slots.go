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

// DefaultSlotRanges returns the slot ranges that redis-cli --cluster create assigns to the given number of primaries.
// It rounds the boundaries in the same way as redis-cli.
func DefaultSlotRanges(primaries int) (s plan.Slots) {
	var cursor float32
	for range primaries {
		s = append(s, int(math.Round(float64(cursor))))
		cursor += plan.SlotCount / float32(primaries)
	}
	return s
}

// PredictSlotRanges predicts the slot ranges of a cluster from its node count and the shell commands that form it. It
// returns nil if the commands do not determine them. The run later compares the prediction with the real ranges.
func PredictSlotRanges(commands string, nodes int) (s plan.Slots) {
	if strings.Contains(commands, "--cluster create") {
		replicas := 0
		if m := regexp.MustCompile(`--cluster-replicas\s+(\d\d?)`).FindStringSubmatch(commands); m != nil {
			replicas, _ = strconv.Atoi(m[1]) // The pattern matched only digits, so Atoi cannot fail.
		}
		return DefaultSlotRanges(min(nodes/(replicas+1), slots.MaxShards))
	}
	for _, m := range regexp.MustCompile(`(?i)addslotsrange\s+(\d{1,5})\b`).FindAllStringSubmatch(commands, -1) {
		first, _ := strconv.Atoi(m[1]) // The pattern matched only digits, so Atoi cannot fail.
		s = append(s, first)
	}
	slices.Sort(s)
	if len(s) < 2 || s[0] != 0 || s[len(s)-1] >= plan.SlotCount {
		return nil
	}
	return slices.Compact(s)
}
