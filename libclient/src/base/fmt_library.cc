// The compiled part of fmt, so that no program needs libfmt at run time. FMT_HEADER_ONLY would do the same, but it
// compiles all of fmt again in every source. klamm_namespaces.cmake keeps this copy apart from the application's.
#include <fmt/format.h>

#ifndef FMT_HEADER_ONLY

#include <fmt/format-inl.h>

#include <locale>

// The templates that format.h leaves to the library.
namespace fmt {

using namespace detail;  // locale_ref moved out of it in fmt 12

template dragonbox::decimal_fp<float> dragonbox::to_decimal<float>(float) noexcept;
template dragonbox::decimal_fp<double> dragonbox::to_decimal<double>(double) noexcept;
template std::locale locale_ref::get<std::locale>() const;
template thousands_sep_result<char> detail::thousands_sep_impl<char>(locale_ref);
template char detail::decimal_point_impl<char>(locale_ref);
#if FMT_VERSION < 110100
template void detail::vformat_to<char>(buffer<char>&, string_view, format_args, locale_ref);
#endif
#if FMT_VERSION < 120000
template locale_ref::locale_ref(const std::locale&);
#endif

}  // namespace fmt

#endif
