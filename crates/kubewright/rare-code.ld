/* Linux maps the neighbours of each page of code that runs. So the code that kubeadm's commands do not run lies apart, by the
   names of its crates: `5fleet` in paths, and `fleet..` in types. A name that is missing here only costs memory. */
SECTIONS {
    .text.rare : {
        *(.text.*9lifecycle* .text.*lifecycle..*)
        *(.text.*5fleet* .text.*fleet..*)
        *(.text.*ZN3dev* .text.*$dev..*)
        *(.text.*11conformance* .text.*conformance..* .text.*regex*)
        *(.text.*9downloads* .text.*downloads..* .text.*sigstore* .text.*cms..*)
        *(.text.*ZN7storage* .text.*$storage..* .text.*aws_s* .text.*roxmltree*)
        *(.text.*minijinja* .text.*gtmpl* .text.*jsonpath* .text.*pest* .text.*toml_* .text.*similar*)
    }
} INSERT AFTER .text;
