// Many specs, and a plain test beside them.
package e2e

import (
	"crypto/sha512"
	"fmt"
	"os"
	"strconv"
	"testing"

	. "github.com/onsi/ginkgo/v2"
)

func TestBeside(t *testing.T) {}

func TestShop(t *testing.T) { RunSpecs(t, "Shop") }

var _ = Describe("The shop", func() {
	It("opens", Label("slow"), func() {})
	count, _ := strconv.Atoi(os.Getenv("SPECS"))
	for i := range count {
		It(fmt.Sprintf("sells %x", sha512.Sum512([]byte(strconv.Itoa(i)))), func() {})
	}
})
