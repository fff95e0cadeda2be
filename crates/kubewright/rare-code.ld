/* Linux maps the neighbours of each page of code that runs. So the code that `init` and `join` rarely run lies apart, by the
   names of its modules: `5fleet` in paths, and `fleet..` in types. A name that is missing here only costs memory. */
SECTIONS {
    .text.rare : {
        *(.text.*9lifecycle* .text.*lifecycle..*)
        *(.text.*5fleet* .text.*fleet..*)
        *(.text.*ZN3dev* .text.*$dev..*)
        *(.text.*11conformance* .text.*conformance..* .text.*regex* .text.*aho_corasick*)
        *(.text.*11selfhosting* .text.*selfhosting..* .text.*8hard_way* .text.*hard_way..*)
        *(.text.*5zones* .text.*zones..* .text.*9importers* .text.*importers..* .text.*15simulated_nodes* .text.*simulated_nodes..*)
        *(.text.*8commands7cluster* .text.*8commands3dev* .text.*8commands6doctor* .text.*8commands6status*)
        *(.text.*8commands4etcd* .text.*8commands4node* .text.*8commands8endpoint* .text.*8commands6bundle*)
        *(.text.*7kubeadm7upgrade* .text.*7kubeadm7actions7bundled* .text.*7kubeadm7network* .text.*libunwind*)
        *(.text.*9downloads* .text.*downloads..* .text.*sigstore* .text.*cms..*)
        *(.text.*ZN7storage* .text.*$storage..* .text.*aws_s* .text.*roxmltree* .text.*configparser* .text.*dotenv_ng*)
        *(.text.*minijinja* .text.*gtmpl* .text.*jsonpath* .text.*pest* .text.*toml_* .text.*similar*)
    }
} INSERT AFTER .text;
