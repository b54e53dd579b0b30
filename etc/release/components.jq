# components.jq - the list of an archive's components, in CycloneDX 1.5. archive.sh gives the arguments.
#
# $components has the lines of licenses/SOURCES, and $sums those of the archive's SHA256SUMS. Each Debian package is a
# component, with its files below it.

def rows: split("\n")[] | select(. != "") | [splits(" +")];

def sha256($sum): [{alg: "SHA-256", content: $sum}];

def file($sum_of): ($runtime + .) as $path | select($sum_of[$path]) | {type: "file", name: $path, hashes: sha256($sum_of[$path])};

def package($sum_of):
  .[0] as [$_, $name, $source, $package_version, $architecture]
  | {
      type: "library",
      supplier: {name: "Debian"},
      name: $name,
      version: $package_version,
      purl: "pkg:deb/debian/\($name)@\($package_version | @uri)?arch=\($architecture)&distro=\($system)&upstream=\($source | sub("="; "@") | @uri)",
      properties: [
        {name: "coordfs:source-package", value: $source},
        {name: "coordfs:license-file", value: "share/doc/coordfs/licenses/\($name)"}
      ],
      components: [.[][0] | file($sum_of)]
    };

def explorer:
  select($explorer != "")
  | {
      type: "library",
      name: "swagger-ui-dist",
      version: $explorer,
      purl: "pkg:npm/swagger-ui-dist@\($explorer)",
      licenses: [{license: {id: "Apache-2.0"}}]
    };

([$sums | rows | {(.[1]): .[0]}] | add) as $sum_of
| [([$components | rows] | group_by(.[1])[] | package($sum_of)), explorer | .["bom-ref"] = .purl] as $all
| {
    bomFormat: "CycloneDX",
    specVersion: "1.5",
    serialNumber: "urn:uuid:\($uuid)",
    version: 1,
    metadata: {
      timestamp: $date,
      component: {
        type: "application",
        "bom-ref": "coordfs",
        name: "coordfs",
        version: $version,
        hashes: sha256($archive_sum),
        licenses: [{license: {id: "MIT"}}]
      }
    },
    components: $all,
    dependencies: [{ref: "coordfs", dependsOn: [$all[].purl]}]
  }
