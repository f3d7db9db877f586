"""Klamm's recipe for Conan 2. It takes the sources from this clone; docs/guide/install.md shows how to use it."""

import os
import re

from conan import ConanFile
from conan.errors import ConanInvalidConfiguration
from conan.tools.build import check_min_cppstd
from conan.tools.cmake import CMake, CMakeDeps, CMakeToolchain, cmake_layout
from conan.tools.files import copy, load, rename, rmdir

SOURCES = ["CMakeLists.txt", "LICENSE", "libclient/*", "broker-ref/*", "tools/explore/*", "packaging/*"]
# The versions and the files of each linked library.
LINKED = {
    "openssl": ("[>=3 <4]", ["ssl", "crypto"]),  # libcurl's recipe would conflict with version 4
    "zlib": ("[>=1.2.11 <2]", ["z"]),
    "zstd": ("[>=1.5 <2]", ["zstd"]),
    "lz4": ("[>=1.9 <2]", ["lz4"]),
    "snappy": ("[>=1.1 <2]", ["snappy"]),
    "libdeflate": ("[>=1.14 <2]", ["deflate"]),
    "re2": ("[>=20230301]", ["re2"]),
}


class Klamm(ConanFile):
    name = "klamm"
    description = "A native C++23 client for Apache Kafka, and a Kafka-compatible broker for tests"
    license = "Apache-2.0"
    topics = "kafka", "messaging", "testing"
    package_type = "library"
    settings = "os", "arch", "compiler", "build_type"
    options = {"shared": [True, False], "broker": [True, False], "serdes": [True, False], "kerberos": [True, False]}
    default_options = {"shared": False, "broker": False, "serdes": False, "kerberos": False}
    options_description = {
        "broker": "Build klamm::broker, the embedded broker",
        "serdes": "Build klamm::serdes, for Avro, Protobuf and JSON Schema",
        "kerberos": "Support Kerberos, with the system's library at run time",
    }

    @property
    def clone(self):
        return os.path.join(self.recipe_folder, "..", "..")

    def set_version(self):
        cmake = load(self, os.path.join(self.clone, "CMakeLists.txt"))
        self.version = re.search(r"project\(klamm VERSION (\S+)", cmake)[1]

    def export_sources(self):
        for pattern in SOURCES:
            copy(self, pattern, self.clone, self.export_sources_folder, excludes=["build", ".*", "*.pyc"])

    def layout(self):
        cmake_layout(self)

    def requires_headers(self, reference, **options):
        """Klamm compiles these libraries in or loads them at run time, so the application may use another version."""
        self.requires(reference, libs=False, visible=False, options=options)

    def requirements(self):
        for name, (versions, _) in LINKED.items():
            self.requires(f"{name}/{versions}")

        # A new release of Asio or Boost can break their renaming, so these stop at the newest that was tried.
        self.requires_headers("asio/[>=1.27 <1.37]")
        self.requires_headers("libcurl/[>=7.78 <9]")
        self.requires_headers("nlohmann_json/[>=3.11 <4]")
        if self.options.broker:
            self.requires_headers("boost/[>=1.78 <1.93]", header_only=True)
            self.requires_headers("xxhash/[>=0.8 <1]")
        if self.options.kerberos:
            self.requires_headers("krb5/[>=1.20 <2]")

    def build_requirements(self):
        self.tool_requires("cmake/[>=4.4 <5]")

    def validate(self):
        if self.settings.os not in ("Linux", "Macos"):
            raise ConanInvalidConfiguration("Klamm supports only Linux and macOS")
        check_min_cppstd(self, 23)

    def generate(self):
        toolchain = CMakeToolchain(self)
        toolchain.cache_variables.update(
            KLAMM_BUILD_BROKER=bool(self.options.broker),
            KLAMM_BUILD_SERDES=bool(self.options.serdes),
            KLAMM_BUILD_TOOLS=False,
            KLAMM_BUILD_BINDINGS=False,
            KLAMM_BUILD_TESTS=False,
            KLAMM_BUILD_EXAMPLES=False,
            KLAMM_WITH_GSSAPI=bool(self.options.kerberos),
            KLAMM_WITH_CJOSE=False,  # Conan Center lacks it
            KLAMM_REQUIRE_FEATURES=True,
        )
        toolchain.generate()
        CMakeDeps(self).generate()

    def build(self):
        cmake = CMake(self)
        cmake.configure()
        cmake.build()

    def package(self):
        CMake(self).install()
        folder = self.package_folder
        rename(self, os.path.join(folder, "share", "licenses", "klamm"), os.path.join(folder, "licenses"))
        for unused in ("share", "lib/cmake", "lib/pkgconfig", "lib/klamm-static"):
            rmdir(self, os.path.join(folder, unused))

    def package_info(self):
        # Otherwise klamm::klamm would name the whole package, and a service would link the broker.
        self.cpp_info.set_property("cmake_target_name", "klamm::all")
        self.cpp_info.set_property("cmake_config_version_compat", "SameMinorVersion")

        client = self.add_component("client", "klamm", [])
        client.set_property("cmake_target_name", "klamm::klamm")
        client.set_property("cmake_components", ["client"])  # CMakeConfigDeps would name it after its target
        for name, (_, files) in LINKED.items():
            if name in self.dependencies.host:
                client.requires.append(f"{name}::{name}")
            else:  # Conan links nothing for a library in the profile's [platform_requires]
                client.system_libs += files
        if self.settings.os == "Linux":
            client.system_libs += ["dl", "m", "pthread"]
            client.sharedlinkflags = ["-Wl,-z,nodelete"]  # a name lookup's thread can outlive its client

        if self.options.broker:
            self.add_component("broker", "klamm_broker", ["client"])
        if self.options.serdes:
            self.add_component("serdes", "klamm_serdes", ["client"])

    def add_component(self, name, library, requires):
        component = self.cpp_info.components[name]
        component.libs = [library]
        component.requires = requires
        component.set_property("pkg_config_name", library)
        return component
