package wire

import "testing"

func TestFramesOfAnySizeCanFillAlmostHalfOfTheEnginesBuffer(t *testing.T) {
	const limit = 1 << 20
	for _, size := range []int{200, 300, 1500, 3000, 9000, 33_000, 65_000} {
		e := New(1, limit)
		e.Set(0, 1, Impairment{Delay: ms}, 0)
		n := limit * 45 / 100 / size
		if got := len(sendFrames(e, n, size, 0)); got != n {
			t.Errorf("%d of %d frames of %d bytes were delivered", got, n, size)
		}
	}
}
