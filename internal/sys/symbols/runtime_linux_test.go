package symbols

import (
	"os"
	"testing"
)

func TestRuntimeFinderRecognizesGoProgram(t *testing.T) {
	var finder RuntimeFinder
	if got := finder.Find(os.Getpid()); got != (Runtime{IsGo: true}) {
		t.Errorf("runtime of the test = %+v, want only Go", got)
	}
	if got := finder.Find(-1); got != (Runtime{}) {
		t.Errorf("runtime of a missing process = %+v, want none", got)
	}
}
