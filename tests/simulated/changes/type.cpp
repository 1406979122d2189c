// The parts of type.hpp that are not templates.
#include "simulated/changes/type.hpp"

#include <cstdio>

std::string number_meaning(long double number)
{
    char digits[48];
    std::snprintf(digits, sizeof digits, "%.21Lg", number);
    return digits;
}

// The last digit of an enum's value determines its meaning, regardless of the enumerator's name.
std::string enum_meaning(int value)
{
    const char *const words[] = {"open", "paid", "lost"};
    return words[value % 10];
}

std::set<std::string> words_of(const std::string &text)
{
    std::set<std::string> words;
    for (std::size_t at = 0, end = 0; (at = text.find_first_not_of(' ', end)) != std::string::npos;) {
        end = text.find(' ', at);
        words.insert(text.substr(at, end - at));
    }
    return words;
}

std::string labelled(const std::string &label, const std::string &words)
{
    std::string all;
    for (const std::string &word : words_of(words))
        all.append(label).append(":").append(word).append(" ");
    return all;
}

object own(void *value, void (*destroy)(void *))
{
    return {value, destroy};
}

type::type(const c_type &described) : c(&described)
{
    for (std::size_t i = 0; i < described.count; i++)
        samples.emplace_back(object(), static_cast<char *>(const_cast<void *>(described.samples)) + i * described.size);
}

std::string type::meaning_of(const void *value) const
{
    if (c == nullptr)
        return meaning(value);
    char words[C_TYPE_BYTES] = "";
    c->meaning(value, words);
    return words;
}

void type::set(void *to, void *from) const
{
    if (c == nullptr)
        return assign(to, from);
    // The round trip through a term copies the struct's strings.
    mesh::check(mesh_struct_read(term_of(from).view(), c_type_arg(c, to), nullptr));
}

mesh::value type::term_of(void *value) const
{
    mesh::value term;
    mesh::check(c != nullptr ? mesh_struct_build(&term, c_type_arg(c, value), nullptr) : put(&term, value));
    return term;
}

type count_of_seconds(std::initializer_list<std::int64_t> samples)
{
    type made = value_type(samples);
    made.meaning = [](const void *count) {
        return meaning(std::chrono::seconds(*static_cast<const std::int64_t *>(count)));
    };
    return made;
}
