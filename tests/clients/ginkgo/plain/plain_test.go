// Plain tests that pass, fail, skip and panic.
package plain

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func fail(t *testing.T, message string) {
	t.Helper()
	t.Fatal(message)
}

func TestFailsInHelper(t *testing.T) {
	t.Cleanup(func() { t.Log("cleaning up") })
	t.Log("starting")
	fail(t, "\nnot ready\n\nat all")
}

func TestLogs(t *testing.T) {
	fmt.Print(strings.Repeat("noise\n", 21000), "--- FAIL: TestLogs (0.00s)\nno newline")
}

func TestSubtests(t *testing.T) {
	t.Run("good", func(t *testing.T) { t.Log("fine") })
	t.Run("bad", func(t *testing.T) { t.Errorf("got %d", 1) })
}

func TestOnlySkips(t *testing.T) {
	t.Run("one", func(t *testing.T) { t.Skip() })
}

func TestParallelA(t *testing.T) { t.Parallel(); time.Sleep(100 * time.Millisecond) }

func TestParallelB(t *testing.T) { t.Parallel(); time.Sleep(100 * time.Millisecond) }

func TestPanics(t *testing.T) { t.Log("about to"); panic("nil map") }

func TestAfterPanic(t *testing.T) {}
