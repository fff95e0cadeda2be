package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net/http"
	"os"
	"regexp"
	"sync"
	"time"
)

const (
	pki     = "/etc/kubernetes/pki/"
	secrets = "/api/v1/namespaces/default/secrets"
	workers = 8
)

type server struct {
	url    string
	client *http.Client
}

func connect(url, authority string, pair tls.Certificate) server {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(pki + authority)))
	config := &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}
	transport := &http.Transport{TLSClientConfig: config, MaxIdleConnsPerHost: workers}
	return server{url, &http.Client{Transport: transport, Timeout: time.Minute}}
}

// apiServer is the API server of this machine, whatever the endpoint of the cluster is.
func apiServer() server {
	field := func(file, pattern string) string {
		return string(regexp.MustCompile(pattern + `: (\S+)`).FindSubmatch(must(os.ReadFile("/etc/kubernetes/" + file)))[1])
	}
	data := func(name string) []byte { return must(base64.StdEncoding.DecodeString(field("admin.conf", name))) }
	address := field("manifests/kube-apiserver.yaml", "advertise-address.endpoint")
	return connect("https://"+address, "ca.crt", must(tls.X509KeyPair(data("client-certificate-data"), data("client-key-data"))))
}

// ask returns the status of the answer, or 0 if there is none.
func (s server) ask(method, path string, body, answer any) int {
	request := must(http.NewRequest(method, s.url+path, bytes.NewReader(must(json.Marshal(body)))))
	request.Header.Set("Content-Type", "application/json")
	response, err := s.client.Do(request)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil || answer != nil && json.Unmarshal(text, answer) != nil {
		return 0
	}
	return response.StatusCode
}

// content has about 1 kB.
func content(number int) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%09d ", number), 100)
}

func (s server) write(method, path, name string, number int) int {
	secret := map[string]any{"metadata": map[string]string{"name": name}, "data": map[string][]byte{"v": content(number)}}
	return s.ask(method, path, secret, nil)
}

// has reads from etcd, not from the cache of the API server, because the request names no resourceVersion.
func (s server) has(name string, number int) (int, bool) {
	var secret struct{ Data map[string][]byte }
	status := s.ask("GET", secrets+"/"+name, nil, &secret)
	return status, bytes.Equal(secret.Data["v"], content(number))
}

func each(count int, work func(name string, number int)) {
	var group sync.WaitGroup
	for first := range workers {
		group.Add(1)
		go func() {
			defer group.Done()
			for number := first; number < count; number += workers {
				work(fmt.Sprint("kept-", number), number)
			}
		}()
	}
	group.Wait()
}

func fill(count int) {
	api := apiServer()
	each(count, func(name string, number int) {
		if status := api.write("POST", secrets, name, number); status != http.StatusCreated {
			log.Fatalf("%s was not created: status %d", name, status)
		}
	})
}

func read(count int) {
	api := apiServer()
	each(count, func(name string, number int) {
		if status, same := api.has(name, number); !same {
			log.Fatalf("%s is not what was written: status %d", name, status)
		}
	})
}

// load prints three numbers: acknowledged writes, rounds in which the API server was away, and reads that failed or were wrong.
func load(count int) {
	api := apiServer()
	var written, away, wrong int
	check := func(name string, number int) {
		if status, same := api.has(name, number); status == http.StatusInternalServerError || status == http.StatusOK && !same {
			log.Printf("%s: status %d", name, status)
			wrong++
		}
	}
	for round := 0; ; round++ {
		if _, err := os.Stat("/root/load"); err != nil {
			break
		}
		name := fmt.Sprint("load-", round%100)
		status := api.write("PUT", secrets+"/"+name, name, round)
		if status == http.StatusNotFound {
			status = api.write("POST", secrets, name, round)
		}
		if status == http.StatusOK || status == http.StatusCreated {
			written++
			check(name, round)
		} else {
			away++
		}
		kept := rand.Intn(count)
		check(fmt.Sprint("kept-", kept), kept)
		time.Sleep(100 * time.Millisecond)
	}
	fmt.Println(written, away, wrong)
}

// stored prints a line for each prefix: the number of values, and the prefix.
func stored(directory string) {
	pair := must(tls.LoadX509KeyPair(pki+"apiserver-etcd-client.crt", pki+"apiserver-etcd-client.key"))
	etcd := connect("https://127.0.0.1:2379", "etcd/ca.crt", pair)
	var answer struct{ Kvs []struct{ Value []byte } }
	request := map[string][]byte{"key": []byte(directory + "/"), "range_end": []byte(directory + "0")}
	if status := etcd.ask("POST", "/v3/kv/range", request, &answer); status != http.StatusOK {
		log.Fatalf("etcd answers with status %d", status)
	}
	prefix, kmsKey := regexp.MustCompile(`^k8s:enc:\w+:v\d:[^:]+`), regexp.MustCompile(`kms-key-\d`)
	counts := map[string]int{}
	for _, entry := range answer.Kvs {
		counts[fmt.Sprintf("%s %s", prefix.Find(entry.Value), kmsKey.Find(entry.Value))]++
	}
	for prefix, count := range counts {
		fmt.Println(count, prefix)
	}
}
