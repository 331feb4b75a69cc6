// Prints the name, the outcome and the length in units of each kind of wait.
package main

import (
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"
)

func main() {
	unit, _ := time.ParseDuration(os.Args[1] + "s")
	run := func(name string, wait func() bool) {
		began := time.Now()
		outcome := strconv.FormatBool(wait())
		units := strconv.FormatFloat(float64(time.Since(began))/float64(unit), 'f', 4, 64)
		os.Stdout.WriteString(name + " " + outcome + " " + units + "\n")
	}
	run("sleep", func() bool { time.Sleep(unit); return true })
	run("ticker", func() bool {
		ticker := time.NewTicker(unit / 2)
		defer ticker.Stop()
		return (<-ticker.C).Before(<-ticker.C)
	})
	run("deadline", func() bool {
		reader, writer, _ := os.Pipe()
		defer writer.Close()
		reader.SetDeadline(time.Now().Add(unit))
		_, err := reader.Read(make([]byte, 1))
		return os.IsTimeout(err)
	})
	run("signal", func() bool {
		signals := make(chan os.Signal, 1)
		signal.Notify(signals, syscall.SIGUSR1)
		time.AfterFunc(unit, func() { syscall.Kill(os.Getpid(), syscall.SIGUSR1) })
		return <-signals == syscall.SIGUSR1
	})
	run("process", func() bool {
		child, _ := os.StartProcess("/bin/sleep", []string{"sleep", os.Args[1]}, &os.ProcAttr{})
		state, _ := child.Wait()
		return state.Success()
	})
}
