// Specs that pass, fail, skip and end the process.
package orders

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
)

func TestOrders(t *testing.T) { RunSpecs(t, "Orders") }

var _ = BeforeSuite(func() { time.Sleep(300 * time.Millisecond) })

var _ = Describe("An order", func() {
	Context("that is paid", Label("slow"), func() {
		BeforeEach(func() { time.Sleep(50 * time.Millisecond) })
		AfterEach(func() { time.Sleep(50 * time.Millisecond) })
		It("ships (100%)", func() {})
		It("is  billed", FlakeAttempts(3), func() {
			if CurrentSpecReport().NumAttempts == 1 {
				Fail("no bill")
			}
		})
	})
	It("is skipped", func() { Skip("not today") })
	It("logs", func() { fmt.Print(strings.Repeat("noise\n", 21000), "no newline") })
	It("exits", func() { os.Exit(3) })
	It("comes last", func() {})
})
