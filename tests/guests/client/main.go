// client SERVER DIRECTORY LOG: for at most an hour, sends 25 requests a second, and repeats none. Half of them use a kept connection, and
// half are writes. Only Go's transport sends again what HTTP/2 says that a stopping server has not begun.
//
// DIRECTORY has the files `token` and `ca.crt`. LOG gets a line for each request: its end in milliseconds, kind, duration,
// the node whose API server it has reached, the client's port, and the result. Without a connection, node and port are `-`.
package main

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// A Service or a proxy hides the server's address, but its certificate names its node.
func describe(connection net.Conn) string {
	node := "-"
	for _, name := range connection.(*tls.Conn).ConnectionState().PeerCertificates[0].DNSNames {
		if name != "localhost" && !strings.HasPrefix(name, "kubernetes") {
			node = name
			break
		}
	}
	return fmt.Sprintf("%s %d", node, connection.LocalAddr().(*net.TCPAddr).Port)
}

func ask(client *http.Client, method, url, token string, trace *httptrace.ClientTrace) string {
	var body io.Reader
	if method == http.MethodPatch {
		body = strings.NewReader(fmt.Sprintf(`{"data": {"time": "%d"}}`, time.Now().UnixNano()))
	}
	request := must(http.NewRequest(method, url, body))
	request.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/merge-patch+json"}}
	response, err := client.Do(request.WithContext(httptrace.WithClientTrace(request.Context(), trace)))
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	if text, err := io.ReadAll(response.Body); err != nil || response.StatusCode != http.StatusOK {
		return fmt.Sprintf("%d %v %.300q", response.StatusCode, err, text)
	}
	return "ok"
}

func main() {
	server, directory, name := os.Args[1], os.Args[2], path.Base(os.Args[3])
	log := must(os.OpenFile(os.Args[3], os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644))
	token := strings.TrimSpace(string(must(os.ReadFile(directory + "/token"))))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(directory + "/ca.crt")))
	for _, connection := range []string{"kept", "new"} {
		transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: connection == "kept", DisableKeepAlives: connection == "new"}
		client := &http.Client{Transport: transport, Timeout: 10 * time.Second}
		go func() {
			ticks := time.Tick(80 * time.Millisecond)
			for number := 0; ; number++ {
				begin, method := <-ticks, []string{http.MethodGet, http.MethodPatch}[number%2]
				// Writes to one object would wait for each other.
				url := fmt.Sprintf("%s/api/v1/namespaces/default/configmaps/%s-%s-%d", server, name, connection, number%25)
				go func() {
					var reached atomic.Value
					reached.Store("- -")
					trace := &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) { reached.Store(describe(got.Conn)) }}
					result := ask(client, method, url, token, trace)
					fmt.Fprintln(log, time.Now().UnixMilli(), name+"/"+connection+"/"+method, time.Since(begin).Milliseconds(), reached.Load(), result)
				}()
			}
		}()
	}
	time.Sleep(time.Hour)
}
