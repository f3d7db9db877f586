// franz-go's Schema Registry package as a peer; see ../README.md.
package main

import (
	"fmt"
	"io"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/sr/srfake"
)

func main() {
	log.SetFlags(log.Lshortfile)
	switch {
	case len(os.Args) == 3 && os.Args[1] == "check":
		check(os.Args[2])
	case len(os.Args) == 2 && os.Args[1] == "serve":
		fmt.Println(srfake.New().URL())
		io.Copy(io.Discard, os.Stdin)
	default:
		log.Fatal("usage: franz_sr check URL | serve")
	}
}
