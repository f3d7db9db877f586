//go:build !linux

package main

import "time"

func newSleeper() func(time.Duration) { return time.Sleep }
