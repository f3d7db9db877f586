// franz-go's Schema Registry package as a peer; see ../README.md.
package main

import (
	"log"
	"os"
)

func main() {
	log.SetFlags(log.Lshortfile)
	switch {
	case len(os.Args) == 3 && os.Args[1] == "check":
		check(os.Args[2])
	default:
		log.Fatal("usage: franz_sr check URL")
	}
}
