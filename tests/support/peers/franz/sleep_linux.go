package main

import (
	"os"
	"syscall"
	"time"
	"unsafe"
)

// newSleeper returns a function that parks its goroutine on a timerfd. In an idle process, time.Sleep rounds up to a
// millisecond, so the benchmark would send in bursts.
func newSleeper() func(time.Duration) {
	const clockMonotonic = 1
	timer, _, errno := syscall.Syscall(syscall.SYS_TIMERFD_CREATE, clockMonotonic, syscall.O_NONBLOCK, 0)
	if errno != 0 {
		fatal(errno)
	}
	file, expirations := os.NewFile(timer, "timer"), make([]byte, 8)
	return func(wait time.Duration) {
		setting := struct{ interval, value syscall.Timespec }{value: syscall.NsecToTimespec(int64(wait))}
		_, _, errno := syscall.RawSyscall6(syscall.SYS_TIMERFD_SETTIME, timer, 0, uintptr(unsafe.Pointer(&setting)), 0, 0, 0)
		if errno != 0 {
			fatal(errno)
		}
		_, err := file.Read(expirations)
		fatal(err)
	}
}
